"""The product as installed, beside the loops that people would write instead, by turns:

    plain    plain_loop.c, on librdkafka without our patches
    franz    franz/, the exactly-once loop of franz-go

All write lz4. `tools/setup bench` builds that librdkafka, and franz_loop.

beside_floor.py says how they are measured.
"""

import beside_floor
from beside_floor import Case, median_of, ratio
from figures import check
from kafka import cache_dir
from stage import PARTITIONS

KEYS = {"records_per_s": "start to end", "copied_per_s": "first to last record", "cpu_us_per_record": "CPU per record"}

# What the product's figures are to be, divided by the loop's: KEYS, one by one. Without a header, and with one as long.
PLAIN_GOALS = {"none": (0.95, 1.0, 1.1), "headers": (1.0, 1.0, 1.0)}
FRANZ_GOALS = 1.2, 1.2, 0.9
PEAK_MIB_MAX = 64


class Contest(beside_floor.Contest):
    """The same, with other contestants."""

    def _command(self, what, output):
        case, bootstrap = self.case, self.stage.kafka.bootstrap
        env = ["env", *["HEADER=1"] * (case.provenance == "headers")]
        if what == "plain":
            return [*env, str(self.stage.build / "bench/plain_loop"), bootstrap, self.input, output, str(PARTITIONS),
                    "txn" if case.transactional else "idem", str(case.batch)]
        if what == "franz":
            return [*env, str(cache_dir() / "franz_loop"), bootstrap, self.input, output, str(case.records), str(case.batch)]
        return super()._command(what, output)


def compare(stage, case):
    contest = Contest(stage, case)
    while len(contest.runs["installed"]) < stage.how.pairs:
        contest.round()
    runs = contest.runs
    lines = [line for what in case.contestants if what != "installed"
             for line in checks(runs, what, FRANZ_GOALS if what == "franz" else PLAIN_GOALS[case.provenance])]
    lines.append(check("peak memory, MiB", medians(runs, "peak_mib", "{:.0f}"), f"≤ {PEAK_MIB_MAX}",
                       median_of(runs["installed"], "peak_mib") <= PEAK_MIB_MAX))
    lines += [check("the broker's CPU per record, us", medians(runs, "broker_cpu_us_per_record", "{:.2f}")),
              check("bytes a record in the output", medians(runs, "stored_bytes_per_record", "{:.0f}"))]
    return {"about": f"{case}; {len(runs['installed'])} rounds", "runs": runs, "checks": lines}


def medians(runs, key, form):
    return "; ".join(f"{what} {form.format(median_of(runs[what], key))}" for what in runs)


def checks(runs, what, goals):
    lines = []
    for (key, words), goal in zip(KEYS.items(), goals, strict=True):
        found = ratio(runs, key, "installed", what)
        low, high = found["interval"]
        ours, theirs = (median_of(runs[one], key) for one in ("installed", what))
        form = "{:.2f} and {:.2f} us" if key == "cpu_us_per_record" else "{:,.0f} and {:,.0f}/s"
        at_most = key == "cpu_us_per_record"
        lines.append(check(f"{words} ÷ {what}",
                           f"{found['median']:.3f} [{low:.3f}, {high:.3f}]; " + form.format(ours, theirs),
                           f"{'≤' if at_most else '≥'} {goal:g}",
                           found["median"] <= goal if at_most else found["median"] >= goal))
    return lines


def row(**case):
    """A row of relay.py."""
    def run(stage):
        return compare(stage, Case(**{**case, "records": stage.how.records or case.get("records", Case.records)}))
    return run
