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

GOALS = {"plain": 1.0, "franz": 1.2}    # our rate between first and last record, divided by the loop's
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
    lines = [beside(runs, what) for what in runs if what in GOALS]
    lines.append(check("peak memory, MiB", medians(runs, "peak_mib", "{:.0f}"), f"≤ {PEAK_MIB_MAX}",
                       median_of(runs["installed"], "peak_mib") <= PEAK_MIB_MAX))
    lines += [check("CPU a record, us", medians(runs, "cpu_us_per_record", "{:.2f}")),
              check("the broker's", medians(runs, "broker_cpu_us_per_record", "{:.2f}")),
              check("bytes a record in the output", medians(runs, "stored_bytes_per_record", "{:.0f}"))]
    return {"about": f"{case}; {len(runs['installed'])} rounds", "runs": runs, "checks": lines}


def medians(runs, key, form):
    return "; ".join(f"{what} {form.format(median_of(runs[what], key))}" for what in runs)


def beside(runs, what):
    found = ratio(runs, "copied_per_s", "installed", what)
    low, high = found["interval"]
    ours, theirs = (median_of(runs[one], "copied_per_s") for one in ("installed", what))
    return check(f"first to last record ÷ {what}", f"{found['median']:.2f} [{low:.2f}, {high:.2f}]; {ours:,.0f} and {theirs:,.0f}/s",
                 f"≥ {GOALS[what]:g}", found["median"] >= GOALS[what])


def row(**case):
    """A row of relay.py."""
    def run(stage):
        return compare(stage, Case(**{**case, "records": stage.how.records or case.get("records", Case.records)}))
    return run
