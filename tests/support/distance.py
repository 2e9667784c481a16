"""A server that is some milliseconds away: a TCP proxy on a free port of 127.0.0.1.

    with Distance(server.port, round_trip_s=0.002) as far:
        connect(far.port)

Requests pass at once, and each piece of an answer is held for the whole round trip. The pieces wait side by side, as
on a wire. So the proxy limits no rate, and requests that are sent together cost one round trip.
"""

import contextlib
import queue
import socket
import threading
import time

PIECE_BYTES_MAX = 1 << 20


def in_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def pieces(source):
    with contextlib.suppress(OSError):      # the other side was killed
        while piece := source.recv(PIECE_BYTES_MAX):
            yield piece


def send_all(pieces_to_send, target):
    with contextlib.suppress(OSError):
        for piece in pieces_to_send:
            target.sendall(piece)
        target.shutdown(socket.SHUT_WR)


class Distance:
    def __init__(self, server_port, round_trip_s, port=0):
        self.server_port, self.round_trip_s = server_port, round_trip_s
        self.listener = socket.create_server(("127.0.0.1", port))
        self.port = self.listener.getsockname()[1]

    def __enter__(self):
        in_thread(self._accept)
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def requests(self, sent):
        """The pieces of one connection on their way to the server. A subclass may look at them."""
        return sent

    def _accept(self):
        with contextlib.suppress(OSError):      # it was closed
            while True:
                in_thread(self._serve, self.listener.accept()[0])

    def _serve(self, client):
        under_way = queue.SimpleQueue()

        def arrivals():
            for due, piece in iter(under_way.get, None):
                if (early_s := due - time.monotonic()) > 0:
                    time.sleep(early_s)
                yield piece

        with client, contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", self.server_port)) as server:
            for each in client, server:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threads = [in_thread(send_all, self.requests(pieces(client)), server), in_thread(send_all, arrivals(), client)]
            for piece in pieces(server):
                under_way.put((time.monotonic() + self.round_trip_s, piece))
            under_way.put(None)
            for thread in threads:
                thread.join()
