"""A schema registry for tests, as far as Confluent's API is needed: registering, by id and GUID, references, the
latest of a subject, a log-in.

    with Registry() as registry:            # registry.url
        registry.register("orders-value", schema)
        registry.pause(); registry.go_on()  # away meanwhile

Protobuf: `texts` has the text of each schema that is registered as a descriptor, in base64. As real registries do, it
answers with the text, unless somebody asks for the descriptor.

`answers` has what it says in place of its own answer: (status, JSON or bytes) by the question, with or without its
query.
"""

import base64
import hashlib
import http.server
import json
import re
import threading
import urllib.parse
import uuid

TYPE = "application/vnd.schemaregistry.v1+json"


class Registry:
    def __init__(self, login=None, tls=None):
        """`tls`: an ssl.SSLContext."""
        self.user_info = login
        self.tls = tls
        self.schemas = []       # by id, from 1 on
        self.subjects = {}      # ids by version, from 1 on
        self.asked = []         # paths
        self.texts = {}
        self.answers = {}
        self._server = None
        self._port = 0

    def __enter__(self):
        self.go_on()
        return self

    def __exit__(self, *_):
        self.pause()

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://127.0.0.1:{self._port}"

    def go_on(self):
        registry = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                registry._answer(self)

            do_POST = do_GET

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", self._port), Handler)
        self._server.daemon_threads = True
        self._port = self._server.server_address[1]
        if self.tls:
            self._server.socket = self.tls.wrap_socket(self._server.socket, server_side=True)
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def pause(self):
        if self._server:
            self._server.shutdown()
            self._server.server_close()
            self._server = None

    def forget(self):
        """As if it was set up anew."""
        self.schemas, self.subjects = [], {}

    def register(self, subject, schema, kind="AVRO", references=(), **more):
        """Returns the schema's id. `more`: other fields of its answers."""
        schema = schema if isinstance(schema, str) else json.dumps(schema)
        entry = {"schema": self.texts.get(schema, schema), **more}
        entry |= {"schemaType": kind} if kind != "AVRO" else {}
        entry |= {"references": list(references)} if references else {}
        if entry not in self.schemas:
            self.schemas.append(entry)
        number = self.schemas.index(entry) + 1
        versions = self.subjects.setdefault(subject, [])
        if number not in versions:
            versions.append(number)
        return number

    @staticmethod
    def guid(entry):
        return str(uuid.UUID(hashlib.md5(json.dumps(entry).encode()).hexdigest()))

    def _answer(self, request):
        size = int(request.headers.get("content-length") or 0)
        body = json.loads(request.rfile.read(size)) if size else None
        self.asked.append(request.path)
        path = request.path.split("?")[0]
        login = self.user_info and "Basic " + base64.b64encode(self.user_info.encode()).decode()
        if login and request.headers.get("authorization") != login:
            status, said = 401, {"error_code": 401, "message": "Unauthorized"}
        elif given := self.answers.get(request.path) or self.answers.get(path):
            status, said = given
        else:
            status, said = self._find(urllib.parse.unquote(path), body)
            if "format=serialized" in request.path and said.get("schemaType") == "PROTOBUF":
                said["schema"] = next(key for key, text in self.texts.items() if text == said["schema"])
        said = said if isinstance(said, bytes) else json.dumps(said).encode()
        request.send_response(status)
        request.send_header("content-type", TYPE)
        request.send_header("content-length", str(len(said)))
        request.end_headers()
        request.wfile.write(said)

    def _find(self, path, body):
        if path == "/schemas/types":
            return 200, ["JSON", "PROTOBUF", "AVRO"]
        if found := re.fullmatch(r"/schemas/(ids|guids)/([^/]+)", path):
            for number, entry in enumerate(self.schemas, 1):
                if found[2] in (str(number), self.guid(entry)):
                    return 200, {**entry, "guid": self.guid(entry)}
            return 404, {"error_code": 40403, "message": f"Schema {found[2]} not found"}
        if found := re.fullmatch(r"/subjects/([^/]+)(/versions)?", path):
            number = self.register(found[1], body["schema"], body.get("schemaType", "AVRO"),
                                   body.get("references", ()))
            return 200, self._version(found[1], self.subjects[found[1]].index(number) + 1)
        if found := re.fullmatch(r"/subjects/([^/]+)/versions/(latest|\d+)", path):
            versions = self.subjects.get(found[1], [])
            version = len(versions) if found[2] == "latest" else int(found[2])
            if 0 < version <= len(versions):
                return 200, self._version(found[1], version)
            return 404, {"error_code": 40401, "message": f"Subject '{found[1]}' not found."}
        return 404, {"error_code": 404, "message": "HTTP 404 Not Found"}

    def _version(self, subject, version):
        number = self.subjects[subject][version - 1]
        entry = self.schemas[number - 1]
        return {"subject": subject, "version": version, "id": number, "guid": self.guid(entry), **entry}
