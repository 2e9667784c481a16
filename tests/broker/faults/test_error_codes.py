"""The brokers answer with error codes: each that Kafka's response classes name. The job does what the table
below says, and every record arrives once and in order.

The proxy answers one request of a kind with the code, and then several in a row. A code that can only mean
"not done" comes from the proxy alone. One that leaves open whether the request was executed (an answer of
a leader that waited for its followers, or of a coordinator that waited for its log) comes both ways: the
broker never sees the request, or it executes it.

Each case has a job of its own, which reads a topic that goes on growing; many run side by side. A case
whose code was never answered fails. At the end codes, kills and restarts come at random for some seconds.
ONCESINK_FULL=1: for two minutes, with another seed. ONCESINK_SOAK=1: for five.
"""

import collections
import random
import re
import time
from typing import NamedTuple

import pytest

from full import FULL, campaign_s
from job import MODES, Job
from parallel import SideBySide
from proxy import Api, answer, delay
from seed import new_seed
from service import SLOWNESS
from wire import Error, body_of, errors, produced, refusal

SEVERAL = 4             # in a row
STUBBORN = 12           # in a row, where the job is to end
RATE = 40               # records a second that come
BATCH_MS = 250
WORKERS = 8
PLAY_S_MAX = 120 * SLOWNESS
SLOW_S, SOON_S = 3, 0.1     # longer than the settle wait
RANDOM_S = campaign_s(soak_minutes=5) if FULL else 20
TURN_S = 1.5                # a code's turn at most
KILLS, STOPS = 0.15, 0.1    # the chance that the process is killed in it, and that its code ends the job
LOOK_S = 0.05
REPLACED = re.compile("replacing the producer|with a new producer")

# ---- what the job does

GOES_ON = "goes on"
REPLACES = "replaces the producer"
EITHER = GOES_ON, REPLACES


class Stops(NamedTuple):
    """The job ends, and its last line has these words. Once the broker answers as usual, a start is enough."""
    words: str
    code: int = 77


class Row(NamedTuple):
    one: object                 # what the job does about one answer
    more: object                # and about several in a row
    executed: tuple = (False,)  # may the request have been executed?


def plain(one, more=None):
    """Not executed."""
    return Row(one, more or one)


def unsure(one, more=None):
    """Executed or not: the code leaves it open."""
    return Row(one, more or one, (False, True))


def done(one, more=None):
    """Executed, now or before."""
    return Row(one, more or one, (True,))


ACL = Stops("the job's user needs the ACL")
OLD_FORMAT = Stops("message.format.version")
REFUSED = plain(GOES_ON, Stops("is refused"))       # each record of the request once more, alone, and without a word
FENCED = plain(REPLACES, Stops("fenced for the fourth time"))
# tools/librdkafka/coordinator-not-found.patch
NOT_FOUND = plain(GOES_ON, GOES_ON)
COORDINATOR = {"NOT_COORDINATOR": unsure(GOES_ON),
               "COORDINATOR_NOT_AVAILABLE": unsure(GOES_ON),
               "COORDINATOR_LOAD_IN_PROGRESS": unsure(GOES_ON)}

# ---- the codes, as the comments of Kafka 4.3.1's response classes list them, and those that its brokers send
# beside them

ANY_MODE = {
    "ProduceResponse": (Api.PRODUCE, {
        "CORRUPT_MESSAGE": plain(GOES_ON),
        "UNKNOWN_TOPIC_OR_PARTITION": unsure(GOES_ON),
        "NOT_LEADER_OR_FOLLOWER": unsure(GOES_ON),
        "MESSAGE_TOO_LARGE": REFUSED,
        "INVALID_TOPIC_EXCEPTION": plain(Stops("Invalid topic")),     # one of Kafka's own topics
        "RECORD_LIST_TOO_LARGE": REFUSED,
        "NOT_ENOUGH_REPLICAS": plain(GOES_ON),
        "NOT_ENOUGH_REPLICAS_AFTER_APPEND": unsure(GOES_ON),
        "INVALID_REQUIRED_ACKS": plain(REPLACES),
        "UNSUPPORTED_FOR_MESSAGE_FORMAT": plain(OLD_FORMAT),
        "CLUSTER_AUTHORIZATION_FAILED": plain(ACL),
        "INVALID_RECORD": REFUSED,
        "UNKNOWN_TOPIC_ID": plain(REPLACES),
        # beside the list
        "INVALID_TIMESTAMP": REFUSED,
        "REQUEST_TIMED_OUT": unsure(GOES_ON),
        "KAFKA_STORAGE_ERROR": unsure(GOES_ON),
        "UNKNOWN_SERVER_ERROR": unsure(REPLACES),
        "OUT_OF_ORDER_SEQUENCE_NUMBER": plain(REPLACES),
        "DUPLICATE_SEQUENCE_NUMBER": done(REPLACES),
        "UNSUPPORTED_COMPRESSION_TYPE": plain(Stops("compression.type=gzip")),  # Azure Event Hubs takes no other
        "POLICY_VIOLATION": plain(REPLACES),        # Azure Event Hubs slows clients down so
    }),
}
IDEMPOTENT = {
    "ProduceResponse": (Api.PRODUCE, {
        "TOPIC_AUTHORIZATION_FAILED": plain(ACL),
        "INVALID_PRODUCER_EPOCH": plain(REPLACES),
        "UNKNOWN_PRODUCER_ID": plain(REPLACES),
    }),
    "FetchResponse": (Api.FETCH, {
        "OFFSET_OUT_OF_RANGE": plain(GOES_ON, (GOES_ON, Stops("Offset out of range"))),   # twice: it was cut
        "TOPIC_AUTHORIZATION_FAILED": plain(ACL),
        "REPLICA_NOT_AVAILABLE": plain(GOES_ON),
        "NOT_LEADER_OR_FOLLOWER": plain(GOES_ON),
        "FENCED_LEADER_EPOCH": plain(GOES_ON),
        "UNKNOWN_LEADER_EPOCH": plain(GOES_ON),
        "UNKNOWN_TOPIC_OR_PARTITION": plain(GOES_ON),
        "KAFKA_STORAGE_ERROR": plain(GOES_ON),
        "UNSUPPORTED_COMPRESSION_TYPE": plain(GOES_ON),
        "CORRUPT_MESSAGE": plain(GOES_ON),
        "UNKNOWN_TOPIC_ID": plain(GOES_ON),
        "FETCH_SESSION_TOPIC_ID_ERROR": plain(GOES_ON),
        "INCONSISTENT_TOPIC_ID": plain(GOES_ON),
        "UNKNOWN_SERVER_ERROR": plain(GOES_ON),
        "POLICY_VIOLATION": plain(GOES_ON),         # beside the list, as above
    }),
    "ListOffsetsResponse": (Api.LIST_OFFSETS, {
        # A single answer may be to the question for the lag, which stops nothing.
        "UNSUPPORTED_FOR_MESSAGE_FORMAT": plain((GOES_ON, OLD_FORMAT), OLD_FORMAT),
        "TOPIC_AUTHORIZATION_FAILED": plain((GOES_ON, ACL), ACL),
        "REPLICA_NOT_AVAILABLE": plain(GOES_ON),
        "NOT_LEADER_OR_FOLLOWER": plain(GOES_ON),
        "FENCED_LEADER_EPOCH": plain(GOES_ON),
        "UNKNOWN_LEADER_EPOCH": plain(GOES_ON),
        "UNKNOWN_TOPIC_OR_PARTITION": plain(GOES_ON),
        "KAFKA_STORAGE_ERROR": plain(GOES_ON),
        "UNKNOWN_SERVER_ERROR": plain(GOES_ON),
        "LEADER_NOT_AVAILABLE": plain(GOES_ON),
        "OFFSET_NOT_AVAILABLE": plain(GOES_ON),
    }),
    "OffsetCommitResponse": (Api.OFFSET_COMMIT, {   # without those that only a group's members get
        **COORDINATOR,
        "UNKNOWN_TOPIC_OR_PARTITION": plain(GOES_ON),
        "REQUEST_TIMED_OUT": unsure(GOES_ON),
        "OFFSET_METADATA_TOO_LARGE": plain(Stops("offset.metadata.max.bytes")),
        "UNKNOWN_MEMBER_ID": plain(GOES_ON),    # consumers are in the group: without marks until they leave
        "INVALID_COMMIT_OFFSET_SIZE": plain(Stops("max.message.bytes")),
        "TOPIC_AUTHORIZATION_FAILED": plain(GOES_ON),   # whoever reads or writes the topic tells
        "GROUP_AUTHORIZATION_FAILED": plain(ACL),
        "UNKNOWN_SERVER_ERROR": unsure(GOES_ON),      # beside the list, like the next
        "GROUP_ID_NOT_FOUND": plain(Stops("(group.id)")),   # a share group has the name
    }),
    "OffsetFetchResponse": (Api.OFFSET_FETCH, {     # likewise
        "COORDINATOR_LOAD_IN_PROGRESS": plain(GOES_ON),
        "COORDINATOR_NOT_AVAILABLE": plain(GOES_ON),
        "NOT_COORDINATOR": plain(GOES_ON),
        "GROUP_AUTHORIZATION_FAILED": plain(ACL),
        "UNKNOWN_SERVER_ERROR": plain(GOES_ON),     # beside the list
    }),
    # The first question is the library's own, those after it the job's.
    "FindCoordinatorResponse, of the group": (Api.FIND_COORDINATOR, {
        "COORDINATOR_LOAD_IN_PROGRESS": plain(GOES_ON),
        "COORDINATOR_NOT_AVAILABLE": plain(GOES_ON),
        "GROUP_AUTHORIZATION_FAILED": plain(GOES_ON, ACL),
        "INVALID_REQUEST": plain(GOES_ON, Stops("Invalid request", 1)),
    }),
    "InitProducerIdResponse": (Api.INIT_PRODUCER_ID, {
        "COORDINATOR_LOAD_IN_PROGRESS": plain(GOES_ON),
        "CLUSTER_AUTHORIZATION_FAILED": plain(ACL),
    }),
}
TRANSACTIONAL = {
    "ProduceResponse": (Api.PRODUCE, {
        # The transaction's failure may be noticed first: then the permission is asked for, and is there.
        "TOPIC_AUTHORIZATION_FAILED": plain((ACL, REPLACES)),
        "INVALID_PRODUCER_EPOCH": FENCED,
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(REPLACES),
        "INVALID_TXN_STATE": plain(REPLACES),
        "INVALID_PRODUCER_ID_MAPPING": plain(REPLACES),
        "CONCURRENT_TRANSACTIONS": plain(REPLACES),
        "UNKNOWN_PRODUCER_ID": plain(REPLACES),     # beside the list
    }),
    "FindCoordinatorResponse, of the transaction": (Api.FIND_COORDINATOR, {
        "COORDINATOR_LOAD_IN_PROGRESS": plain(GOES_ON),
        "COORDINATOR_NOT_AVAILABLE": plain(GOES_ON),
        "INVALID_REQUEST": plain(GOES_ON),
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(ACL),
    }),
    "FindCoordinatorResponse, of the group": (Api.FIND_COORDINATOR, {
        "COORDINATOR_LOAD_IN_PROGRESS": NOT_FOUND,
        "COORDINATOR_NOT_AVAILABLE": NOT_FOUND,
        "INVALID_REQUEST": plain(REPLACES),
        "GROUP_AUTHORIZATION_FAILED": plain(ACL),
    }),
    "InitProducerIdResponse": (Api.INIT_PRODUCER_ID, {
        **COORDINATOR,
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(ACL),
        "CLUSTER_AUTHORIZATION_FAILED": plain(ACL),
        "INVALID_PRODUCER_EPOCH": plain(REPLACES),
        "PRODUCER_FENCED": plain(REPLACES),
        "CONCURRENT_TRANSACTIONS": plain(GOES_ON),  # beside the list
    }),
    "AddPartitionsToTxnResponse": (Api.ADD_PARTITIONS_TO_TXN, {
        **COORDINATOR,
        "INVALID_TXN_STATE": plain(REPLACES),
        "INVALID_PRODUCER_ID_MAPPING": plain(REPLACES),
        "INVALID_PRODUCER_EPOCH": FENCED,
        "PRODUCER_FENCED": FENCED,
        "TOPIC_AUTHORIZATION_FAILED": plain(REPLACES),              # a missing permission ends
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(REPLACES),   # the next producer's start
        "UNKNOWN_TOPIC_OR_PARTITION": plain(GOES_ON),
        "CONCURRENT_TRANSACTIONS": plain(GOES_ON),  # beside the list, like the next
        "UNKNOWN_SERVER_ERROR": unsure(REPLACES),
    }),
    "AddOffsetsToTxnResponse": (Api.ADD_OFFSETS_TO_TXN, {
        **COORDINATOR,
        "INVALID_PRODUCER_ID_MAPPING": plain(REPLACES),
        "INVALID_PRODUCER_EPOCH": FENCED,
        "PRODUCER_FENCED": plain(REPLACES),
        "INVALID_TXN_STATE": plain(REPLACES),
        "GROUP_AUTHORIZATION_FAILED": plain(ACL),
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(ACL),
        "CONCURRENT_TRANSACTIONS": plain(GOES_ON),  # beside the list, like the next
        "UNKNOWN_SERVER_ERROR": unsure(REPLACES),
    }),
    "TxnOffsetCommitResponse": (Api.TXN_OFFSET_COMMIT, {
        **COORDINATOR,
        "INVALID_PRODUCER_EPOCH": FENCED,
        "OFFSET_METADATA_TOO_LARGE": plain(Stops("offset.metadata.max.bytes")),
        "GROUP_AUTHORIZATION_FAILED": plain(ACL),
        "INVALID_COMMIT_OFFSET_SIZE": plain(Stops("max.message.bytes")),
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(ACL),
        "UNSUPPORTED_FOR_MESSAGE_FORMAT": plain(OLD_FORMAT),
        "REQUEST_TIMED_OUT": unsure(GOES_ON),
        "UNKNOWN_MEMBER_ID": plain(Stops("consumers have joined")),
        "FENCED_INSTANCE_ID": plain(REPLACES),
        "ILLEGAL_GENERATION": plain(Stops("consumers have joined")),
        "GROUP_ID_NOT_FOUND": plain(Stops("(group.id)")),   # beside the list
    }),
    "EndTxnResponse": (Api.END_TXN, {
        "NOT_COORDINATOR": unsure(EITHER),                # the library leaves the coordinator: most often
        "COORDINATOR_NOT_AVAILABLE": unsure(EITHER),      # another request has no clean answer then (T2)
        "COORDINATOR_LOAD_IN_PROGRESS": unsure(GOES_ON),
        "INVALID_TXN_STATE": plain(REPLACES),
        "INVALID_PRODUCER_ID_MAPPING": plain(REPLACES),
        "INVALID_PRODUCER_EPOCH": FENCED,
        "PRODUCER_FENCED": FENCED,
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED": plain(ACL),
        "CONCURRENT_TRANSACTIONS": plain(GOES_ON),      # beside the list, like the next
        "UNKNOWN_SERVER_ERROR": unsure(REPLACES),
    }),
}


class Case(NamedTuple):
    mode: str
    table: str
    api: Api
    error: Error
    row: Row

    def __str__(self):
        of = self.table.split(" ")[-1].upper() + "-" if ", " in self.table else ""
        return f"{self.mode}-{self.api.name}-{of}{self.error.name}"

    def is_about(self, request, producers):
        """Is this one of the questions that the table is about? In transactional mode these are the
        producer's. Its connection is known by a question for a transaction's coordinator."""
        if self.api != Api.FIND_COORDINATOR:
            return True
        body = body_of(request)
        body.text()             # key
        of_transaction = body.number("b") == 1
        if of_transaction:
            producers.add(request.connection)
        return (of_transaction == self.table.endswith("transaction")
                and (self.mode == "idempotent" or request.connection in producers))


CASES = [Case(mode, title, api, Error[name], row)
         for mode, tables in (("idempotent", (ANY_MODE, IDEMPOTENT)),
                              ("transactional", (ANY_MODE, TRANSACTIONAL)))
         for table in tables for title, (api, rows) in table.items() for name, row in rows.items()]
# CI takes those after which a request may have been executed.
CI_CASES = [case for case in CASES if True in case.row.executed]
# Asked when a process or a producer begins, and hardly later.
AT_START = {Api.FIND_COORDINATOR, Api.INIT_PRODUCER_ID, Api.OFFSET_FETCH}
# Asked of the outputs, too, when a process has died: there an error must not pass for the end.
READ_BACK = {Api.FETCH, Api.LIST_OFFSETS}


class Play:
    """A job whose input goes on growing."""

    def __init__(self, topics, kafka, proxy, folder, name, mode):
        self.mode, self.proxy = mode, proxy
        self.job = Job(topics, folder, f"{name}.", inputs={"in": 2}, outputs={"out": 2}, settings={
            **MODES[mode], "bootstrap.servers": kafka.proxied_bootstrap, "batch.interval.ms": BATCH_MS,
            "producer.compression.type": "lz4"})    # the default would give way: test_codec.py
        self.service = self.job.service
        self.executed = []      # requests that were, and that the job knows nothing of
        self.feed = topics.begin("feed", topics=self.job.all_inputs(), count=10**9, rate=RATE, seed=3)

    def refuse(self, case, times, executed):
        producers = set()       # their connections
        return self.proxy.add(answer(lambda request: refusal(request, case.error), execute=executed),
                              api=case.api, client=self.job.name, times=times,
                              when=lambda request: case.is_about(request, producers))

    def settled(self):
        return self.service.one("SELECT max(batch) FROM batches WHERE state = 'settled'")[0] or 0

    def planned(self):
        return self.service.one("SELECT max(batch) FROM batches")[0] or 0

    def await_batches(self, count=1):
        """Until the batch under way and `count` more are settled; False when the service ends before."""
        wanted = self.planned() + count
        return self._until(lambda: self.settled() >= wanted, f"batch {wanted}")

    def _until(self, done, what):
        deadline = time.monotonic() + PLAY_S_MAX
        while not done():
            if not self.service.running():
                return False
            assert time.monotonic() < deadline, f"no {what}:\n{self.service.log_tail()}"
            time.sleep(LOOK_S)
        return True

    def die(self):
        """In the middle of a batch."""
        if self.service.running():
            self.service.stop()
        self.service.start(ready=False, failpoint="deliver-middle:kill")
        assert self.service.wait() == -9, self.service.log_tail()

    def answer(self, case, times, executed, after_death=False):
        """Lets the broker answer so; returns what the job does."""
        service = self.service
        if after_death:
            self.die()
        elif case.api in AT_START:
            if service.running():
                service.stop()
        elif not service.running():
            service.start()
            assert self.await_batches(), service.log_tail()
        before = len(service.log()) if service.running() else 0
        rule = self.refuse(case, times, executed)
        if not service.running():
            service.start(ready=False)
        try:
            ran = self._until(lambda: len(rule.hits) >= times,
                              f"{times} requests ({len(rule.hits)})") and self.await_batches()
        finally:
            self.proxy.remove(rule)
        assert rule.hits, f"never asked\n{service.log_tail()}"
        self.executed += [each for each in rule.hits if each.answer and errors(each, each.answer) == {0}]
        log = service.log()[before:]
        if not ran:
            return Stops(log.strip().splitlines()[-1], service.wait())
        return REPLACES if REPLACED.search(log) else GOES_ON

    def end(self):
        """All that came has arrived, once and in order."""
        self.feed.stop()
        count = self.feed.result()["sent"]
        if not self.service.running():
            self.service.start()
        self.job.await_relayed(count)
        self.service.stop()
        self.job.assert_exactly_once(count)
        doubled = self.service.rows("SELECT text FROM events WHERE kind = 'double'")
        assert doubled == [], [row["text"] for row in doubled]
        return count

    def close(self):
        if not self.feed.done():
            self.feed.stop()
        self.job.close()


def alternatives(expected):
    return expected if type(expected) is tuple else (expected,)


def is_as_expected(found, expected):
    if not isinstance(found, Stops):
        return found in alternatives(expected)
    return any(found.code == each.code and each.words in found.words
               for each in alternatives(expected) if isinstance(each, Stops))


def go_through(case, open_play):
    """What the job does, beside what it should do; and so many records came."""
    play = open_play(str(case), case.mode)
    found = []

    def answer_with(times, expected, how, **more):
        times = STUBBORN if times > 1 and isinstance(expected, Stops) else times
        found.append((f"{times} answers{how}", play.answer(case, times, **more), expected))

    try:
        for executed in case.row.executed:
            how = ", executed" if executed else ""
            # R13, the duplicate answer: the retry of a written request ends an idempotent producer.
            is_duplicate = executed and (case.mode, case.api) == ("idempotent", Api.PRODUCE)
            answer_with(1, REPLACES if is_duplicate else case.row.one, how, executed=executed)
            answer_with(SEVERAL, REPLACES if is_duplicate else case.row.more, how, executed=executed)
        if case.api in READ_BACK:
            answer_with(SEVERAL, case.row.more, " after a death", executed=False, after_death=True)
        assert play.executed or case.row.executed == (False,), "the broker has refused, too"
        return found, play.end()
    finally:
        play.close()


@pytest.fixture(scope="module")
def open_play(proxied_kafka, peer, tmp_path_factory):
    folder = tmp_path_factory.mktemp("codes")
    kafka, proxy = proxied_kafka
    topics = peer.at(kafka.bootstrap)
    proxy.clear()
    return lambda name, mode: Play(topics, kafka, proxy, folder, name, mode)


@pytest.fixture(scope="module")
def cases(request, open_play):
    running = SideBySide(request, "test_a_code", "case", lambda case: go_through(case, open_play), WORKERS)
    yield running
    running.close()


@pytest.mark.parametrize("case", CASES if FULL else CI_CASES, ids=str)
def test_a_code(cases, case):
    found, _ = cases.result(case)
    wrong = [f"{how}: {did}, not {expected}" for how, did, expected in found
             if not is_as_expected(did, expected)]
    assert not wrong, "\n".join(wrong)


# ---- together

@pytest.mark.parametrize("error", [Error.MESSAGE_TOO_LARGE, Error.UNKNOWN_SERVER_ERROR], ids=lambda error: error.name)
def test_a_refusal_beside_a_slow_request_doubles_nothing(open_play, error):
    """The broker refuses one partition's records while it takes its time with another's. The process lives
    and the connection stands: there is an answer to wait for."""
    play = open_play(f"slow-{error.name}", "idempotent")
    refused = []

    def act(request):
        partition = produced(request)["partition"]
        if not refused:
            refused.append(partition)
            return answer(refuse_soon)
        if partition != refused[0] and len(refused) == 1:
            refused.append(partition)
            return delay(request_s=SLOW_S)
        return None

    def refuse_soon(request):
        time.sleep(SOON_S)      # the other request is to be on its way
        return refusal(request, error)

    try:
        play.service.start()
        assert play.await_batches()
        rule = play.proxy.add(act, api=Api.PRODUCE, client=play.job.name, times=2)
        rule.await_hits(2)
        time.sleep(SLOW_S)
        assert play.await_batches()
        play.end()
    finally:
        play.close()


def at_random(mode, open_play, seconds, seed):
    """Codes, kills and restarts; returns how often what happened."""
    play = open_play(f"random-{mode}", mode)
    service = play.service
    chosen = random.Random(f"{seed} {mode}")
    mild, hard = [], []
    for case in CASES:
        if case.mode == mode:
            (hard if isinstance(case.row.one, Stops) else mild).append(case)
    given = []
    events = collections.Counter()
    try:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if not service.running():
                if service.process:
                    judge_end(service, given)
                    events["ends"] += 1
                service.start(ready=False)
                given.clear()
            case = chosen.choice(hard if chosen.random() < STOPS else mild)
            rule = play.refuse(case, chosen.randint(1, SEVERAL), chosen.choice(case.row.executed))
            given.append(case)
            time.sleep(chosen.uniform(0, TURN_S))
            if service.running() and chosen.random() < KILLS:
                service.kill()
                events["kills"] += 1
            play.proxy.remove(rule)
            events["answers"] += len(rule.hits)
        if not play.await_batches():    # the last answers may still end the job
            judge_end(service, given)
        events["batches"] = play.settled()
        events["records"] = play.end()
        return events
    finally:
        play.close()


def judge_end(service, cases):
    """A process that ended by itself had a reason that the table knows."""
    code = service.wait()
    if code == -9:
        return
    last = service.log().strip().splitlines()[-1]
    assert any(is_as_expected(Stops(last, code), each) for case in cases for each in case.row[:2]), (
        f"exit {code}: {last}")


@pytest.fixture(scope="module")
def randoms(request, open_play):
    seed = new_seed() if FULL else 1
    print(f"\nseed {seed}")
    running = SideBySide(request, "test_codes_and_kills_at_random", "mode",
                         lambda mode: at_random(mode, open_play, RANDOM_S, seed))
    yield running
    running.close()


@pytest.mark.parametrize("mode", MODES)
def test_codes_and_kills_at_random(randoms, mode):
    events = randoms.result(mode)
    print(f"\n{mode}: {dict(events)}")
    assert events["kills"] and events["answers"] and events["batches"], events
