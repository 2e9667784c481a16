/* OpenSSL tells of each new context, so that a program can attach its own data. That is how we get
 * the context that rd_kafka_new makes. Its data is the context that replaces it, and each handshake
 * begins by copying from there. The client's own context never changes: brokers' threads read it
 * without a lock. */
#include "kafka/login/login_tls.h"

#include "config/config_login.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <zlib.h>

static pthread_mutex_t fresh_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the data of all contexts */
static int fresh_index = -1;                                   /* of that data */

/* libpq makes contexts, too. */
static thread_local bool is_expected;
static thread_local SSL_CTX *made;

static void tls_copy(SSL *connection, SSL_CTX *fresh)
{
    X509_STORE *authorities = SSL_CTX_get_cert_store(fresh);
    X509 *certificate = SSL_CTX_get0_certificate(fresh);
    STACK_OF(X509) *chain = NULL;

    /* A call that fails leaves the connection without a part, and the handshake tells of that. */
    ERR_set_mark();
    SSL_set1_verify_cert_store(connection, authorities);
    SSL_set1_chain_cert_store(connection, authorities);
    SSL_certs_clear(connection); /* the old key may be of another type, and would stay */
    if (certificate != NULL) {
        SSL_CTX_get_extra_chain_certs(fresh, &chain);
        SSL_use_cert_and_key(connection, certificate, SSL_CTX_get0_privatekey(fresh), chain, 1);
    }
    ERR_pop_to_mark();
}

/* On a broker's thread. */
static void tls_on_step(const SSL *connection, int step, int result)
{
    SSL_CTX *fresh;

    (void)result;
    if (step != SSL_CB_HANDSHAKE_START) {
        return;
    }
    pthread_mutex_lock(&fresh_lock);
    fresh = SSL_CTX_get_ex_data(SSL_get_SSL_CTX(connection), fresh_index);
    if (fresh != NULL) {
        tls_copy((SSL *)connection, fresh);
    }
    pthread_mutex_unlock(&fresh_lock);
}

static void tls_on_new(void *context, void *, CRYPTO_EX_DATA *, int, long, void *)
{
    if (is_expected) {
        made = context;
        SSL_CTX_set_info_callback(made, tls_on_step);
    }
}

/* On the thread that ends the client. */
static void tls_on_free(void *, void *fresh, CRYPTO_EX_DATA *, int, long, void *)
{
    SSL_CTX_free(fresh);
}

void login_tls_expect(const rd_kafka_conf_t *conf)
{
    char protocol[32] = "";
    size_t size = sizeof(protocol);

    /* A job without TLS doesn't start OpenSSL, which takes 0.4 MiB. */
    rd_kafka_conf_get(conf, "security.protocol", protocol, &size);
    is_expected = strstr(protocol, "ssl") != NULL;
    if (is_expected && fresh_index < 0) {
        fresh_index = SSL_CTX_get_ex_new_index(0, NULL, tls_on_new, NULL, tls_on_free);
    }
    made = NULL;
}

SSL_CTX *login_tls_take(void)
{
    is_expected = false;
    return made;
}

void login_tls_replace(SSL_CTX *context, SSL_CTX *fresh)
{
    SSL_CTX *before;

    pthread_mutex_lock(&fresh_lock);
    before = SSL_CTX_get_ex_data(context, fresh_index);
    if (SSL_CTX_set_ex_data(context, fresh_index, fresh) == 1) {
        SSL_CTX_up_ref(fresh);
        SSL_CTX_free(before);
    }
    pthread_mutex_unlock(&fresh_lock);
}

uint32_t login_tls_fingerprint(const struct config *config)
{
    uLong sum = 0;

    for (size_t i = 0; i < config->kafka_count; i++) {
        const struct config_kafka *setting = &config->kafka[i];
        struct stat file;

        if (!config_login_is_tls(setting->name)) {
            continue;
        }
        sum = crc32_z(sum, (const Bytef *)setting->value, strlen(setting->value));
        if (strstr(setting->name, ".location") != NULL && stat(setting->value, &file) == 0) {
            const int64_t facts[] = {(int64_t)file.st_ino, file.st_size, file.st_ctim.tv_sec,
                                     file.st_ctim.tv_nsec};

            sum = crc32_z(sum, (const Bytef *)facts, sizeof(facts));
        }
    }
    return (uint32_t)sum;
}
