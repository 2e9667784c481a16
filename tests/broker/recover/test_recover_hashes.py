"""`compare` and `repair` with output.table.hash and output.table.route."""

import pytest
from comparing import counts


@pytest.mark.parametrize("has_schema", [True, False])
def test_repair_writes_no_clear_value_and_no_row_without_its_hash(drift, has_schema):
    drift.set(output__table__hash="EMAIL, $.doc.pin", output__table__hash__secret="pepper", source__exclude__columns="")
    drift.create("t", "id int PRIMARY KEY, v text, email text, doc text",
                 """(1, 'a', 'clear', '{"pin": "clear"}'), (2, 'a', 'clear', '{"pin": "clear"}')""", has_schema=has_schema)
    drift.run_job()
    filled = sorted(drift.copy.rows("TABLE t"))
    assert len(filled) == 2 and "clear" not in str(filled)
    told = drift.recover("compare", "--strict")
    assert told.code == 0 and "email (hashed), doc (hashed)" in str(told), told

    drift.copy.run("DELETE FROM t WHERE id = 2; UPDATE t SET v = 'x'")
    told = drift.recover("repair", "--yes")
    assert told.code == 77 and "a new row would lack email (hashed)" in str(told), told
    assert drift.copy.rows("TABLE t") == filled[:1]

    drift.set(source__exclude__columns="public.t.email, public.t.doc")
    assert counts(drift.ask("repair", "--yes", code=0)["t"]) == (1, 0, 0)
    assert sorted(drift.copy.rows("TABLE t")) == [filled[0], (2, "a", None, None)]


def test_a_table_whose_key_is_hashed_is_not_compared(drift):
    drift.set(output__table__hash="id", output__table__hash__secret="pepper")
    drift.create("t", "id text, v text, PRIMARY KEY (id, v)", "('clear', 'a')", key=("id", "v"))
    drift.run_job()
    filled = drift.copy.rows("TABLE t")
    for words, code in (["compare", "--strict"], 3), (["repair", "--delete", "--yes"], 77):
        told = drift.recover(*words)
        assert told.code == code and "output.table.hash hashes its key" in str(told), told
    assert drift.copy.rows("TABLE t") == filled


def test_a_job_with_routes_is_refused_for_its_routes(drift):
    drift.set(output__table__route="$.type", output__table__route__values="a")
    for source in drift.source.address, None:
        drift.set(source__database=source)
        for command in "compare", "repair":
            told = drift.recover(command)
            assert told.code == 78 and "only a part of its source's rows" in str(told), told
