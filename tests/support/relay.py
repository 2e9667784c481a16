"""A TCP relay before a test's database, for plain connections. proxy.py is the one for Kafka."""

import contextlib
import itertools
import select
import socket
import socketserver
import threading
import urllib.parse


@contextlib.contextmanager
def relayed(address, change, later_port=None):
    """Gives another address for that database. It gets change(chunk) for each chunk that a client sends.

    later_port: of another server, which gets all connections but the first."""
    port = urllib.parse.urlsplit(address).port
    ports = itertools.chain([port], itertools.repeat(later_port or port))

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", next(ports))) as server:
                ends = [self.request, server]
                while chunk := (ready := select.select(ends, [], [])[0][0]).recv(1 << 20):
                    if ready is server:
                        self.request.sendall(chunk)
                    else:
                        server.sendall(change(chunk))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as relay:
        relay.daemon_threads = True
        threading.Thread(target=relay.serve_forever).start()
        try:
            yield address.replace(f":{port}/", f":{relay.server_address[1]}/")
        finally:
            relay.shutdown()
