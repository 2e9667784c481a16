"""Drawn records, tables and settings, in the ledger and in PostgreSQL: each record is right in its row, or it is
refused with nothing written. After the printed line is pasted, the job finishes.

support/drawn_tables.py draws a job, and knows what its records mean. A refusal that no trap of the draw explains is a
false stop. So is the same refusal after its line was pasted.

All is drawn from a seed, which is printed: ONCESINK_SEED=N runs it again.
"""

import concurrent.futures
import contextlib
import random
import re
import shlex
import sqlite3
import subprocess
import traceback

import pytest

from drawn_tables import SECRET, TRAPS, WAVE, DrawnJob
from drawn_values import from_json, stored_meaning
from full import FULL, SOAK
from recover import follow, recover
from seed import new_seed
from sql_case import Case

ROUNDS = 40 if SOAK else 4 if FULL else 1
CLEAN_DRAWS = 10    # in a round, beside one draw for each trap
# A line ends with its sentence, or with the parentheses around a bad record's reason.
LINE = re.compile(r"(output(\.\w+)+ = |options=|ALTER TABLE |CREATE |sqlite3 ).+?(?=\. [A-Z]| To leave | Otherwise |, or | and |\): |; it is|$)", re.M)


class Play:
    """Runs a drawn job as its user would."""

    def __init__(self, job, case, database):
        self.job, self.case, self.service, self.database = job, case, case.service, database
        self.doubts, self.rules_met, self.story = list(job.doubts), set(), []
        self.count = 0              # records in the topic
        self.has_retried = False    # in this wave

    def run_sql(self, sql):
        if self.database:
            self.database.run(sql)
            return
        with contextlib.closing(sqlite3.connect(self.service.ledger)) as ledger:
            ledger.executescript(sql)

    def ledger_rows(self, query):
        try:
            return self.service.rows(query)
        finally:
            self.service.close_ledger()

    def stored_rows(self):
        if self.database:
            lines = self.database.run("SELECT to_regclass('t') IS NOT NULL AS found \\gset\n\\if :found\nSELECT to_jsonb(t) FROM t;\n\\endif")
            return [from_json(line) for line in lines.split("\n")[:-1]]
        exists = self.ledger_rows("SELECT 1 FROM sqlite_schema WHERE name = 't'")
        return list(map(dict, self.ledger_rows("SELECT * FROM t"))) if exists else []

    def rows(self):
        """What the table's rows mean, without their NULLs."""
        job = self.job
        kinds = {each.column or each.name: job.stored_kind(each) for each in job.fields}
        rows = [{name: stored_meaning(kinds.get(name, ""), value) for name, value in row.items()
                 if value is not None and not name.startswith("kafka_")} for row in self.stored_rows()]
        for row in rows:
            if job.found_by == "none" and not job.value_has_id:
                del row["id"]
            if "zip" in row and row["n"] < WAVE:    # a number, also after its column has become a text
                row["zip"] = int(row["zip"])
        return sorted(rows, key=lambda row: row["n"])

    def set_aside(self):
        """{offset: reason}"""
        return dict(map(tuple, self.ledger_rows("SELECT offset, reason FROM set_aside_records")))

    def assert_written(self, counts):
        """The table has the first records, as many as one of `counts` says, but for those that are set aside."""
        rows, aside = self.rows(), self.set_aside()
        states = [self.job.rows_after(count, aside, self.count > WAVE) for count in counts]
        assert rows in states, f"\nstored: {rows}\nmeant:  {states[-1]}"

    def paste(self, message):
        """Finds the message's trap, and pastes the line that says what is meant."""
        doubt = next((each for each in self.doubts if re.search(each.sign, message)), None)
        assert doubt, f"no trap explains this, or its line hasn't helped: {message}"
        line = next((each[0] for each in LINE.finditer(message) if each[0].startswith(doubt.line)), None)
        assert line, f"no line begins with {doubt.line}: {message}"
        if doubt.instead:
            place, meant = doubt.instead
            assert meant.split("-")[-1] in message, f"{meant} isn't offered: {message}"
            line = re.sub(place, meant, line)
        self.story += [message, f"pasted: {line}"]
        self.doubts.remove(doubt)
        self.rules_met.add(doubt.rule)
        if line.startswith("options="):
            self.service.settings["output.database"] += ("&" if "?" in self.service.settings["output.database"] else "?") + line
        elif line.startswith("output."):
            self.service.settings.update([line.split(" = ", 1)])
        elif line.startswith("sqlite3"):
            subprocess.run(shlex.split(line), check=True, timeout=60)
        else:
            self.run_sql(line)

    def answer_stop(self):
        message = "\n".join(line for line in self.service.log().splitlines() if re.search(r"\berror\b", line))
        offset = re.search(r"--record \S+:(\d+)", message)
        is_bad = offset and self.job.records[int(offset[1])].is_bad and not any(re.search(each.sign, message) for each in self.doubts)
        doubts = [each for each in self.doubts if re.search(each.sign, message)]
        if not self.has_retried:
            first = min([self.count, *([int(offset[1])] if offset else []), *(each.offset for each in doubts)])
            self.assert_written(range(self.count - WAVE, max(first, self.count - WAVE) + 1))
        if is_bad:
            assert self.service.settings["on.bad.record"] == "stop", message
            follow(self.service, "skip")
        else:
            self.paste(message)

    def run_to_end(self):
        for _ in range(len(self.doubts) + 3):
            code = self.service.run("--until-end")
            assert SECRET not in self.service.log()
            if code == 0:
                return
            assert code in (77, 78)
            self.answer_stop()
        raise AssertionError("the job doesn't finish")

    def retry_curable(self):
        """False: only records that no line cures are set aside."""
        reasons = [reason for offset, reason in self.set_aside().items() if not self.job.records[offset].is_bad]
        if not reasons:
            return False
        if not self.has_retried:
            self.assert_written([self.count])
        assert any(each.is_of_value and re.search(each.sign, reasons[0]) for each in self.doubts), reasons[0]
        self.paste(reasons[0])
        self.service._write_settings()
        answer = recover("retry", self.service.file, "--yes")
        assert answer.code == 0, answer
        self.has_retried = True
        return True

    def play_wave(self):
        self.case.feed(*map(self.job.spell, self.job.records[self.count:self.count + WAVE]))
        self.count, self.has_retried = self.count + WAVE, False
        self.run_to_end()
        while self.retry_curable():
            self.run_to_end()
        assert self.rows() == self.job.rows_after(self.count, (), self.count > WAVE)

    def play(self):
        job = self.job
        if job.is_users and self.database:
            self.database.run(job.ddl())
        self.play_wave()
        if job.is_users:
            self.run_sql("UPDATE t SET own = 'changed'")
        if "dropped_table" in job.traps:
            self.run_sql("DROP TABLE t")
        if "lost_exclusion" in job.traps:
            del self.service.settings["output.table.exclude"]
        self.play_wave()
        assert job.traps or "warning" not in self.service.log_path.read_text()
        assert [each for each in self.doubts if each.offset < 2 * WAVE] == [], "no refusal has come"


def play_draw(topics, postgres, folder, name, seed, trap):
    """Returns the rules that have refused, and the draw's failure or None."""
    job = DrawnJob(random.Random(f"{seed} {trap}"), trap)
    database = postgres.create(name) if job.is_postgres else None
    case = Case(topics, folder, name, {"in": 1}, sql=job.is_users and not database and job.ddl(), **job.settings, **{
        "batch.interval.ms": 0, "output.create.topics": "true", "recovery.settle.ms": 200,
        **({"output.database": database.address} if database else {})})
    del case.service.settings["output.topic"]
    if job.settings["on.bad.record"] != "set-aside":
        del case.service.settings["error.topic"]
    play = Play(job, case, database)
    try:
        play.play()
    except Exception:
        return play.rules_met, "\n".join([
            f"{case.service.folder}: {job.shape}, {job.traps}, {'PostgreSQL' if database else 'the ledger'}", str(job.settings),
            job.ddl() if job.is_users else "the job creates the table", *play.story, traceback.format_exc(limit=-1), case.service.log_tail(600)])
    finally:
        case.service.close()
    return play.rules_met, None


@pytest.mark.parametrize("number", range(ROUNDS))
def test_each_record_is_right_or_refused_and_the_printed_line_helps(topics, postgres, tmp_path, name, number):
    seed = new_seed()
    print(f"\nONCESINK_SEED={seed}", flush=True)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:      # a job mostly waits
        draws = [pool.submit(play_draw, topics, postgres, tmp_path, f"{name}-{index}", f"{seed} {number} {index}", trap)
                 for index, trap in enumerate([*TRAPS, *[None] * CLEAN_DRAWS])]
    rules, failures = zip(*(each.result() for each in draws), strict=True)
    if any(failures):
        pytest.fail("\n\n".join(filter(None, failures)), pytrace=False)
    assert set().union(*rules) == {1, 2, 3, 4, 5, 6}
