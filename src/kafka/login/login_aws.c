#include "kafka/login/login_aws.h"

#include "base/clock.h"
#include "base/mem.h"
#include "kafka/login/aws_credentials.h"
#include "kafka/login/aws_files.h"
#include "kafka/login/aws_token.h"

#include <stdlib.h>

/* The cluster's region, which the token is signed for. AWS_REGION may be another one: that of this
 * machine. The caller frees it. */
static char *find_region(const struct login_settings *settings)
{
    const char *set = login_setting(settings, "aws.region");
    const char *servers = login_setting(settings, "metadata.broker.list");
    char *region = set != NULL ? mem_text(set) : aws_token_region(servers);

    if (region == NULL) {
        region = mem_text(aws_variable("AWS_REGION"));
    }
    return region != NULL ? region : mem_text(aws_variable("AWS_DEFAULT_REGION"));
}

bool login_aws(const struct login_settings *settings, struct login_token *token_out,
               struct err *err)
{
    char *region = find_region(settings);
    struct aws_credentials credentials = {0};
    int64_t now_ms;
    int64_t expires_ms;
    bool done =
        region != NULL || err_set(err, ERR_SETTINGS, 0,
                                  "the job cannot determine the cluster's AWS region from "
                                  "bootstrap.servers. Set aws.region, for example to eu-central-1");

    if (done && !aws_token_is_region(region)) {
        done = err_set(err, ERR_SETTINGS, 0,
                       "'%.40s' isn't the name of an AWS region: set aws.region, for example "
                       "eu-central-1",
                       region);
    }
    done = done &&
           aws_credentials_find(login_setting(settings, "aws.profile"), region, &credentials, err);
    now_ms = CLOCK_SYSTEM.wall_ms(NULL);
    if (done && credentials.expires_ms <= now_ms) {
        done = err_set(err, ERR_TEMPORARY, 0,
                       "the AWS credentials (%s) have expired, if this machine's clock is right",
                       credentials.key_id);
    }
    if (done) {
        token_out->text = aws_token_new(region, &credentials, now_ms, &expires_ms);
        token_out->life_ms = expires_ms - now_ms;
    }
    aws_credentials_deinit(&credentials);
    free(region);
    return done;
}
