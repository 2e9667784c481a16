/* Fuzzes a connector's file for --from-connect. Whatever the text is, the output reads as a file of
 * settings if all was translated. Otherwise it is empty, or no job reads it. */
#include "base/log.h"
#include "base/mem.h"
#include "config/config.h"
#include "config/connect/connect.h"

#include <assert.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = mem_print("%.*s", (int)size, size > 0 ? (const char *)data : "");
    char *output = NULL;
    size_t output_size = 0;
    FILE *out = open_memstream(&output, &output_size);
    struct config *config = config_new();
    struct err err = {0};

    assert(out != NULL);
    log_set_level(LOG_ERROR);

    const bool is_translated = connect_translate("f", text, out, &err);

    fclose(out);
    assert(is_translated || err.kind == ERR_SETTINGS);

    const bool is_read =
        output_size > 0 && config_read_text(config, "f", output, output_size, &err);

    /* A variable may be missing here. */
    assert(is_read == is_translated || (is_translated && strstr(output, "${env:") != NULL));
    config_free(config);
    free(output);
    free(text);
    return 0;
}
