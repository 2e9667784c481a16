"""The demo of a shared job: three processes copy a topic together, one is killed, and the others go on. It runs on the
tests' Kafka, which `tools/setup test` fetches, and leaves nothing behind. If all isn't as promised, it ends with the
processes' logs and exit code 1."""

import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tests/support"))

from kafka import SHORT_LIVED, VERSION, Kafka, jvm_options  # noqa: E402
from members import Members         # noqa: E402
from peer import Peer               # noqa: E402

NAMES = "ABC"
RECORDS_PER_S = 600
FIGURES = {"records in": "in", "records out": "out", "missing": "missing", "doubled": "doubled",
           "out of order": "out_of_order"}
ON_THEIR_WAY_S = 0.1    # what a process has committed before its end may be read so much later

began = time.monotonic()


def tell(text: str) -> None:
    print(f"  {time.monotonic() - began:5.1f} s  {text}", flush=True)


def who_has_what(shares: dict[int, list[int]]) -> str:
    return ", ".join(f"{NAMES[number]} has {' '.join(map(str, partitions))}" for number, partitions in shares.items())


def run(members: Members) -> dict[str, int]:
    """The checker's findings."""
    members.feed_on(RECORDS_PER_S)
    members.start()
    shares = members.await_shares({0, 1, 2})
    tell(f"three processes copy six partitions: {who_has_what(shares)}")

    members[0].kill()
    killed = time.monotonic()
    tell("kill -9 of A")
    took_s = members.await_output(shares[0], killed + ON_THEIR_WAY_S) + ON_THEIR_WAY_S
    tell(f"the others have taken over, {took_s:.1f} s after the kill: {who_has_what(members.await_shares({1, 2}))}")

    members.start(0)
    tell(f"A is back, and gets its part: {who_has_what(members.await_shares({0, 1, 2}))}")
    found: dict[str, int] = members.finish()
    tell("all records are through, and the processes are stopped")
    return found


def main() -> None:
    print(f"\n  Oncesink: three processes share one job, through a kill -9 of one\n"
          f"  (on a Kafka {VERSION}, which ends with the demo)\n", flush=True)
    jvm_options.append(SHORT_LIVED)
    peer = Peer(memory="256m").start()
    with Kafka() as kafka, tempfile.TemporaryDirectory(prefix="oncesink-demo-") as folder:
        tell("Kafka runs")
        members = Members(peer.at(kafka.bootstrap), folder, "orders")
        try:
            found = run(members)
        finally:
            members.close()
            peer.close()
    print("\n  The topics, compared record by record by a plain consumer:\n")
    for name, key in FIGURES.items():
        print(f"    {name:24}{found[key]:10,}")
    print("\n  Every record arrived exactly once, unchanged and in order.\n")


if __name__ == "__main__":
    main()
