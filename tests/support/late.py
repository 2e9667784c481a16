"""Produce requests of an idempotent job that reach the broker late.

    job = Mirror(topics, folder, name, proxy, [kafka])
    job.line.hold(passes=1)             # the proxy keeps each Produce request after the next one
    job.service.start(); job.feed(60); job.await_held()
    job.kill(lambda: BEFORE)            # when each kept request shall arrive
    job.run_to_end(); job.line.release_all(); job.assert_exact()

The *successor* of a kept request is the job's next request to the same partition: that of the next process, or
the retry after a broken line. `Stories` has the tests that run on several versions of Kafka.
"""

import base64
import collections
import dataclasses
import re
import threading
import time

from ask import partitions
from job import Job, noise
from orders import PARTITIONS, OrdersJob
from proxy import Api, Held, alter, cut_before, hold, preceded, swallow
from recover import ends, run_to_end
from service import SLOWNESS
from wire import Error, acknowledged, produced

BEFORE, AFTER, LATER = MOMENTS = "before", "after", "later"     # than the successor
WRITTEN, REPEATED = "written", "taken for a repetition"
LEADERLESS = Error.NOT_LEADER_OR_FOLLOWER, Error.LEADER_NOT_AVAILABLE
WAIT_S_MAX = 90 * SLOWNESS
COUNT = 60
QUOTA_BYTES_PER_S = 1000
QUOTA_SIZES = 14_000, 7000      # a broker averages over 10 s, so the first or second such record costs 4 s


@dataclasses.dataclass(eq=False)
class Late:
    """A request that is kept. `moment` is one of MOMENTS or a delay in seconds, and None until the fault ends."""
    request: object
    place: tuple
    moment: object = None
    outcome: str = None
    delay_s: float = None


class Line:
    """The network between one job and the brokers. `kept` has the requests that wait, `released` the others."""

    def __init__(self, proxy, nodes, client):
        self.nodes = nodes
        self.kept, self.released = [], []
        self.faults = []        # of releases in the proxy's threads
        self._lock = threading.Lock()
        self._holding, self._passes = None, 0
        self._newest = self._dead = 0       # numbers of connections
        self.rule = proxy.add(self._judge, times=None, when=lambda request: request.client == client)

    def hold(self, passes=0, cut=False):
        """Keeps each Produce request after the next `passes`. With `cut`, each one also ends its connection."""
        with self._lock:
            self._holding, self._passes = hold() if cut else swallow(), passes

    def has_held(self):
        with self._lock:
            return any(late.moment is None for late in self.kept)

    def resume(self, moment, killed=False):
        """Requests pass again. moment() is asked for each one that was kept."""
        with self._lock:
            self._holding = None
            if killed:
                self._dead = self._newest
            for late in self.kept:
                if late.moment is None:
                    late.moment = moment()

    def release_due(self):
        now = time.monotonic()
        self._release(self._take(lambda late: isinstance(late.moment, float)
                                 and late.request.at_s + late.moment <= now))

    def release_all(self):
        self._release(self._take(lambda late: True))
        assert not self.faults, self.faults

    def _judge(self, request):
        with self._lock:
            self._newest = max(self._newest, request.connection)
            if request.api != Api.PRODUCE:
                return None
            if request.connection <= self._dead:    # written just before the kill, and no successor
                return cut_before()
            sent = produced(request)
            place = sent["topic"], sent["partition"]
            if self._holding and self._passes == 0:
                self.kept.append(Late(request, place))
                return self._holding
            self._passes = max(0, self._passes - 1)
        before = self._take(lambda late: (late.place, late.moment) == (place, BEFORE))
        if before:
            return preceded(lambda: self._release(before))

        def release_after(answer):
            self._release(self._take(lambda late: (late.place, late.moment) == (place, AFTER)))
            return answer
        with self._lock:
            return alter(release_after) if any(late.place == place for late in self.kept) else None

    def _take(self, is_due):
        with self._lock:
            due = [late for late in self.kept if is_due(late)]
            self.kept = [late for late in self.kept if late not in due]
            self.released += due
        return due

    def _release(self, due):
        for late in due:
            try:
                answer = self._send_to_leader(late)
            except Exception as fault:
                self.faults.append(fault)
                continue
            late.delay_s = time.monotonic() - late.request.at_s
            late.outcome = (Error(answer["error"]).name if answer["error"] else
                            WRITTEN if answer["time"] == -1 else REPEATED)

    def _send_to_leader(self, late):
        deadline = time.monotonic() + WAIT_S_MAX
        while time.monotonic() < deadline:
            leader = partitions(self.nodes[0].port, late.place[:1])[late.place].leader
            if leader > 0:
                answer = acknowledged(late.request, Held(late.request, self.nodes[leader - 1].port).release())
                if answer["error"] not in LEADERLESS:
                    return answer
            time.sleep(0.05)
        raise AssertionError(f"no leader takes {late}")


def records_of(topics, topic):
    return topics("fetch", to={topic: ends(topics, topic)})["records"]


class Mirror:
    """A job behind a Line, with `count` records in its input. `single`: one record a request."""

    INPUTS, OUTPUTS = {"in": 3}, {"out": 3}
    SETTINGS, CONFIGS, CHECK = {}, {}, {}

    def __init__(self, topics, folder, name, proxy, nodes, single=False, settings=None, log_append_time=False):
        self.topics, self.name, self.count = topics, name, 0
        self.log_append_time = log_append_time
        self.line = Line(proxy, nodes, name)
        self.job, self.outputs = self.make(folder)
        self.service = self.job.service
        self.service.settings |= {
            "bootstrap.servers": ",".join(node.proxied_bootstrap for node in nodes), "batch.interval.ms": 50,
            **({"producer.batch.num.messages": 1} if single else {}), **self.SETTINGS, **(settings or {})}

    def make(self, folder):
        configs = {**self.CONFIGS, **({"message.timestamp.type": "LogAppendTime"} if self.log_append_time else {})}
        job = Job(self.topics, folder, self.name, inputs=self.INPUTS, outputs=self.OUTPUTS, configs={"out": configs})
        return job, list(job.outputs)

    def feed(self, count, **how):
        self.job.feed(count, first=self.count, **how)
        self.count += count

    def await_true(self, what, is_so):
        """While the job runs."""
        deadline = time.monotonic() + WAIT_S_MAX
        while not is_so():
            assert self.service.running(), (
                f"{self.name} has ended with {self.service.process.returncode}:\n{self.service.log_tail()}")
            assert time.monotonic() < deadline, f"{self.name}: {what}: not in {WAIT_S_MAX} s\n{self.service.log_tail()}"
            time.sleep(0.01)

    def is_settled(self):
        """Is all input delivered?"""
        return self.count == self.service.one(
            "SELECT sum(next_offset) FROM oncesink_input WHERE NOT EXISTS (SELECT 1 FROM in_doubt)")[0]

    def await_held(self):
        self.await_true("a request is held", self.line.has_held)
        time.sleep(0.05)        # for those of the other partitions

    def kill(self, moment):
        assert self.service.running(), self.service.log_tail()
        self.service.kill()
        self.line.resume(moment, killed=True)

    def run_to_end(self):
        run_to_end(self)

    def check(self, **how):
        return self.job.check(timestamps=not self.log_append_time, **self.CHECK, **how)

    def assert_exact(self, absent=()):
        result = self.check(absent=absent)
        assert result["clean"] and result["out"] == self.count - len(absent), f"{result}\n{self.service.log_tail()}"

    def assert_quiet(self):
        """No run has warned, except of the dead letters that SQL makes."""
        log = self.service.log_path.read_text()
        assert not re.findall(r"Z (?:warning|error): (?!dead letters that wait).*", log), log


class Merged(Mirror):
    """Its next process may merge the inputs in another order."""

    INPUTS, OUTPUTS = {"a": 2, "b": 1}, {"out": 1}


class Positions(Mirror):
    SETTINGS, CHECK = {"output.provenance": "positions"}, {"provenance": "none"}


class Sql(Mirror):
    def make(self, folder):
        job = OrdersJob(self.topics, folder, self.name)
        return job, [job.output, job.error]

    def assert_exact(self):
        self.job.assert_complete(self.count)
        orders = collections.defaultdict(list)      # by input and output partition
        for record in records_of(self.topics, self.job.output):
            number = int(base64.b64decode(record["value"])[9:19])
            orders[number % PARTITIONS, record["partition"]].append(number)
        assert all(each == sorted(each) for each in orders.values()), f"out of order: {dict(orders)}"


class DeadLetters(Mirror):
    """Each feed has a record in its middle that is too large for the output."""

    SETTINGS, CONFIGS = {"on.bad.record": "set-aside"}, {"max.message.bytes": 10_000}

    def make(self, folder):
        job, outputs = super().make(folder)
        self.input, = job.inputs
        self.error, self.bad = f"{self.input}_error", []
        self.topics("create_topics", topics={self.error: {"partitions": 3}})
        return job, [*outputs, self.error]

    def feed(self, count):
        super().feed(count // 2)
        partition = len(self.bad) % 3
        offset, = self.topics("produce", records=[
            {"topic": self.input, "partition": partition, "key": None, "value": noise(12_000)}])["offsets"]
        self.bad.append([self.input, partition, offset])
        self.count += 1
        super().feed(count // 2)

    def assert_exact(self):
        super().assert_exact(absent=self.bad)
        found = []
        for record in records_of(self.topics, self.error):
            topic, partition, offset = base64.b64decode(dict(record["headers"])["oncesink"]).decode().split("/")[5:8]
            found.append([topic, int(partition), int(offset)])
        assert sorted(found, key=lambda each: each[1]) == sorted(self.bad), (
            f"dead letters {found}\n{self.service.log_tail()}")


KINDS = {"mirror": Mirror, "merged": Merged, "sql": Sql, "positions": Positions}


class Stories:
    """Jobs at one broker behind a proxy. They end with the `with`."""

    def __init__(self, kafka, proxy, topics, folder, name):
        self.kafka, self.proxy, self.topics, self.folder, self.name = kafka, proxy, topics, folder, name
        self.jobs = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for job in self.jobs:
            job.service.close()

    def new_job(self, kind, **how):
        """`kind`: a name of KINDS, or a class."""
        self.jobs.append(KINDS.get(kind, kind)(self.topics, self.folder, f"{self.name}-{len(self.jobs)}", self.proxy,
                                               [self.kafka], **how))
        return self.jobs[-1]

    def killed(self, kind, single, moment, first_batch=False, deaths=1, **how):
        """A job that has just been killed, with requests on their way. Each later death keeps the first requests
        of that process."""
        job = self.new_job(kind, single=single, **how)
        if not first_batch:
            job.feed(6)
            job.run_to_end()
        job.feed(COUNT)
        for death in range(deaths):
            job.line.hold(passes=4 if single and not first_batch and death == 0 else 0)
            job.service.start(ready=False)
            job.await_held()
            job.kill(lambda: moment)
        return job

    def late_request(self, kind, single, moment, **how):
        """The job goes on after its deaths, and the kept requests arrive at the moment. Returns the job."""
        job = self.killed(kind, single, moment, **how)
        job.run_to_end()
        waiting = len(job.line.kept)
        job.line.release_all()
        job.feed(12)
        job.run_to_end()
        outcomes = collections.Counter(late.outcome for late in job.line.released)
        print(f"{kind}, {'one record' if single else 'many records'}, {moment}: {dict(outcomes)}")
        job.assert_exact()
        assert outcomes and waiting == (outcomes.total() if moment == LATER else 0), "they missed their moment"
        assert moment != BEFORE or outcomes[WRITTEN] or job.log_append_time, "no request won against its successor"
        return job

    def kills_as_a_quota_begins(self, tries):
        """A try counts if the next process has finished while the broker still left requests unread."""
        counted = unread_until_s = 0
        for number in range(3 * tries):
            unread_until_s = self._kill_as_a_quota_begins(QUOTA_SIZES[number % 2], first_batch=number % 3 == 0)
            counted += time.monotonic() < unread_until_s
            if counted == tries:
                break
        time.sleep(max(0, unread_until_s - time.monotonic()) + 2)
        results = [job.check() for job in self.jobs]
        print(f"{len(results)} kills, {counted} in time; duplicates: {[each['doubled'] for each in results]}")
        for job in self.jobs:
            job.assert_exact()
        assert counted == tries, "the jobs were too slow, so this run has proved too little"

    def _kill_as_a_quota_begins(self, size, first_batch):
        """The job dies before it gets the first answer that tells of the quota. The broker has its next requests
        by then, and reads them when the wait is over. Returns that time, when the next process has finished."""
        job = self.new_job("mirror")
        self.topics("quota", client=job.name, quota="producer_byte_rate", rate=QUOTA_BYTES_PER_S)
        if not first_batch:
            job.feed(3)
            job.run_to_end()
        job.feed(3, size=size, style="plain")       # one for each partition: they travel side by side
        dead, unread_until_s = threading.Event(), []

        def watch(request):
            def keep_if_throttled(answer):
                wait_ms = acknowledged(request, answer)["throttle_ms"]
                if wait_ms > 0:
                    unread_until_s.append(time.monotonic() + wait_ms / 1000)
                    dead.wait(WAIT_S_MAX)
                return answer
            return alter(keep_if_throttled)

        rule = self.proxy.add(watch, api=Api.PRODUCE, times=None, when=lambda request: request.client == job.name)
        job.service.start(ready=False)
        job.await_true("the broker leaves a request unread",
                       lambda: unread_until_s and any(request.answered_s is None for request in rule.hits))
        job.service.kill()
        self.proxy.remove(rule)
        dead.set()
        assert not job.service.rows("SELECT 1 FROM events WHERE text LIKE '%throttled%'")
        self.topics("quota", client=job.name, quota="producer_byte_rate", rate=10**9)
        job.run_to_end()
        return unread_until_s[0]
