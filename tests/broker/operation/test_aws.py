"""Log-in to Amazon MSK by IAM. Nothing here may reach AWS: the credentials are made up, EC2's metadata
service is switched off, and the broker is the test's own. It speaks as much of Kafka as a log-in needs."""

import base64
import socketserver
import ssl
import struct
import threading

import pytest

from secured import Authority
from service import Service

SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE = 17, 18, 36
SASL_AUTHENTICATION_FAILED = 58
REFUSAL = b"[made-up-id]: Access denied"       # as MSK answers
MADE_UP = {"AWS_ACCESS_KEY_ID": "MADEUPID", "AWS_SECRET_ACCESS_KEY": "made-up-secret"}


class Broker(socketserver.ThreadingTCPServer):
    """Keeps each token that it gets, and refuses it."""
    daemon_threads = allow_reuse_address = True

    def __init__(self, authority):
        super().__init__(("127.0.0.1", 0), Conversation)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(authority.path("server.pem"))
        self.mechanisms, self.tokens = set(), []
        self.address = f"127.0.0.1:{self.server_address[1]}"

    def handle_error(self, request, client_address):
        """A client may leave at any time."""


class Conversation(socketserver.BaseRequestHandler):
    def handle(self):
        with self.server.tls.wrap_socket(self.request, server_side=True) as connection, \
                connection.makefile("rwb") as stream:
            while size := stream.read(4):
                asked = stream.read(struct.unpack(">i", size)[0])
                api, _, correlation, name = struct.unpack_from(">hhih", asked)
                answer = struct.pack(">i", correlation) + self.answer(api, asked[10 + max(name, 0):])
                stream.write(struct.pack(">i", len(answer)) + answer)
                stream.flush()

    def answer(self, api, body):
        if api == API_VERSIONS:
            known = [(SASL_HANDSHAKE, 0, 1), (API_VERSIONS, 0, 3), (SASL_AUTHENTICATE, 0, 0)]
            listed = b"".join(struct.pack(">hhhB", *versions, 0) for versions in known)
            return struct.pack(">hB", 0, len(known) + 1) + listed + struct.pack(">iB", 0, 0)
        if api == SASL_HANDSHAKE:
            self.server.mechanisms.add(body[2:].decode())
            return struct.pack(">hih", 0, 1, 11) + b"OAUTHBEARER"
        assert api == SASL_AUTHENTICATE
        self.server.tokens.append(body[4:].split(b"auth=Bearer ")[1].split(b"\x01")[0])
        return struct.pack(">hh", SASL_AUTHENTICATION_FAILED, len(REFUSAL)) + REFUSAL + struct.pack(">i", 0)


@pytest.fixture
def authority(tmp_path):
    made = Authority(tmp_path / "certificates")
    made.issue("server", "broker")
    return made


@pytest.fixture
def broker(authority):
    with Broker(authority) as running:
        threading.Thread(target=running.serve_forever, daemon=True).start()
        yield running
        running.shutdown()


@pytest.fixture
def run(authority, broker, tmp_path, monkeypatch):
    """Runs a job until it ends by itself. Returns its exit code and its log."""
    for name in ("AWS_PROFILE", "AWS_REGION", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE",
                 "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                 "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", *MADE_UP):
        monkeypatch.delenv(name, raising=False)

    def to_its_end(credentials):
        service = Service(tmp_path / "job", {
            "job.name": "orders", "input.topics": "orders", "bootstrap.servers": broker.address,
            "ssl.ca.location": authority.path("ca.crt"), "sasl.mechanism": "AWS_MSK_IAM",
            "aws.region": "eu-central-1"})
        service.start(ready=False, environment={
            "AWS_EC2_METADATA_DISABLED": "true", "HOME": str(tmp_path), **credentials})
        return service.wait(), service.log()
    return to_its_end


def test_brokers_get_a_token_that_is_signed_for_their_region(broker, run):
    code, log = run(MADE_UP)
    assert code == 78 and "Access denied" in log and "kafka-cluster:Connect" in log, log
    assert broker.mechanisms == {"OAUTHBEARER"}
    signed = base64.urlsafe_b64decode(broker.tokens[0] + b"===").decode()
    assert signed.startswith("https://kafka.eu-central-1.amazonaws.com/?Action=kafka-cluster%3AConnect&")
    assert "&X-Amz-Credential=MADEUPID%2F" in signed
    assert "made-up-secret" not in log and broker.tokens[0].decode() not in log


def test_without_credentials_the_start_ends_and_says_where_they_were_looked_for(broker, run, tmp_path):
    code, log = run({})
    assert code == 78 and not broker.tokens, log
    for place in ("AWS_ACCESS_KEY_ID", f"{tmp_path}/.aws/credentials", "AWS_EC2_METADATA_DISABLED"):
        assert place in log, log
