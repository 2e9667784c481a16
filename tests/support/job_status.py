"""What a job says keeps it from its work. It says the same everywhere: in /readyz, which the page shows, in the page's
data, and in `status`. The job's settings have http.listen = LISTEN.

    await_told(service, "a quota", ready=True)      the reason is there within ten seconds, and the job is ready
    await_not_told(service, "a quota")              it is over, and nothing says it any longer
    await_past(service, "disk is full")             what held the job up is an event
"""

import http.client
import json
import re
import time

from recover import recover
from service import SLOWNESS

LISTEN = "127.0.0.1:0"
TOLD_S = 60         # ten are promised, by a machine that has nothing else to do


def address(service):
    """Where the running service answers."""
    asked = service.settings["http.listen"]
    return service.await_log(r"HTTP at http://([0-9.:]+)/").group(1) if asked == LISTEN else asked


def get(service, path):
    """(status, text)"""
    connection = http.client.HTTPConnection(address(service), timeout=120)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


def _await(condition, service, timeout_s, path="/readyz"):
    deadline = time.monotonic() + timeout_s * SLOWNESS
    while not condition(answer := get(service, path)):
        assert time.monotonic() < deadline, f"{answer}\n{service.log_tail()}"
        time.sleep(0.05)
    return answer


def _trouble(service):
    """The answer is 503 while the ledger is locked for a moment."""
    return json.loads(_await(lambda answer: answer[0] == 200, service, TOLD_S, "/data.json")[1])["trouble"] or ""


def await_told(service, words, ready, timeout_s=TOLD_S, status=True):
    """`status`: the ledger can be read from here."""
    _await(lambda answer: answer[0] == (200 if ready else 503) and words in answer[1], service, timeout_s)
    assert words in _trouble(service)
    if status:
        told = recover("status", service.ledger)
        assert re.search(rf"^trouble      .*{re.escape(words)}", told.text, re.M), told


def await_not_told(service, words, timeout_s=TOLD_S):
    _await(lambda answer: answer[0] == 200 and words not in answer[1], service, timeout_s)
    assert words not in _trouble(service)


def await_past(service, words):
    _await(lambda answer: any(event["kind"] == "held-up" and words in event["text"]
                              for event in json.loads(answer[1])["events"]), service, TOLD_S, "/data.json")
