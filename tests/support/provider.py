"""An OAuth provider on 127.0.0.1: it gives signed tokens to who knows the client's secret.

    with Provider(folder) as provider:
        provider.login()                # settings with which a job gets tokens
        provider.keys                   # a file for the broker that checks them
        provider.life_s = 4             # of the tokens to come
        provider.secret = "another"     # of the client
        provider.decodes = True         # it reads id and secret as form-encoded (RFC 6749, 2.3.1)
        provider.asked                  # how often it was asked
        provider.stop(); provider.start()           # it is away, and back at the same port

The signatures are made by openssl.
"""

import base64
import http.server
import json
import subprocess
import threading
import time
import urllib.parse

from kafka import free_ports

CLIENT, SECRET = "orders-copy", "s3cret-of-the-client"


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments, **how):
    return subprocess.run(["openssl", *map(str, arguments)], check=True, capture_output=True, timeout=60,
                          **how).stdout


class Provider:
    def __init__(self, folder, user=CLIENT):
        self.life_s, self.user = 3600, user
        self.secret, self.decodes = SECRET, False
        self.key = folder / "provider.key"
        self.keys = folder / "provider.jwks"
        self.asked, self.port, self.server = 0, free_ports(1)[0], None
        openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", self.key)
        modulus = openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1]
        self.keys.write_text(json.dumps({"keys": [{
            "kty": "RSA", "kid": "1", "alg": "RS256", "use": "sig", "e": "AQAB",
            "n": encoded(bytes.fromhex(modulus.strip()))}]}))

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        provider = self

        class Answers(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["content-length"])).decode()
                status, answer = provider.answer(self.headers["authorization"], body)
                self.send_response(status)
                self.send_header("content-length", len(answer))
                self.end_headers()
                self.wfile.write(answer.encode())

            def log_message(self, *_):
                pass
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Answers)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}/token"

    def stop(self):
        self.server.shutdown()
        self.server.server_close()

    def answer(self, authorization, body):
        self.asked += 1
        given = base64.b64decode(authorization.removeprefix("Basic ")).decode()
        if self.decodes:
            given = urllib.parse.unquote_plus(given)
        if given != f"{CLIENT}:{self.secret}":
            return 401, json.dumps({"error": "invalid_client",
                                    "error_description": "The client's secret is wrong."})
        if body != "grant_type=client_credentials&scope=read%20write":
            return 400, json.dumps({"error": "invalid_request", "error_description": body})
        return 200, json.dumps({"access_token": self.token(), "expires_in": self.life_s})

    def token(self):
        now = int(time.time())
        text = ".".join(encoded(json.dumps(part).encode()) for part in (
            {"alg": "RS256", "kid": "1", "typ": "JWT"},
            {"iss": "tests", "aud": "kafka", "sub": self.user, "scope": "read write", "iat": now,
             "exp": now + self.life_s}))
        return f"{text}.{encoded(openssl('dgst', '-sha256', '-sign', self.key, input=text.encode()))}"

    def login(self, **other):
        """`other` replaces some, None takes one out."""
        settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanisms": "OAUTHBEARER",
                    "sasl.oauthbearer.method": "oidc",
                    "sasl.oauthbearer.client.id": CLIENT, "sasl.oauthbearer.client.secret": SECRET,
                    "sasl.oauthbearer.token.endpoint.url": self.url,
                    "sasl.oauthbearer.scope": "read write"}
        return {name: value for name, value in {**settings, **other}.items() if value is not None}
