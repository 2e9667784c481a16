"""What rows cost that a table of the ledger refuses. Writes are counted, never timed."""

import pytest


@pytest.mark.parametrize("more", ["", ", writes DEFAULT (total_changes())"], ids=["several in a statement", "counted"])
def test_one_run_finds_all_rows_that_break_a_constraint(new_case, more):
    """total_changes() also counts the writes that were rolled back."""
    count = 3000
    case = new_case({"in": 1}, sql=f"CREATE TABLE IF NOT EXISTS t (id INT CHECK (id >= 0), cents INT CHECK (cents >= 0){more})",
                    **{"output.table": "t", "on.bad.record": "keep"})
    bad = {n: "cents" if n % 3 else "id" for n in range(count) if n % 100 == 7 or n in (1008, 1009, count - 1)}
    case.feed(*((None, {"id": n, "cents": n, **({bad[n]: -1} if n in bad else {})}) for n in range(count)))
    case.until_end()
    reasons = case.rows('SELECT "offset", reason FROM set_aside_records')
    assert dict(reasons) == {n: f"output.table: CHECK constraint failed: {column} >= 0" for n, column in bad.items()}
    assert case.rows("SELECT id FROM t ORDER BY rowid") == [(n,) for n in range(count) if n not in bad]
    assert not more or case.rows("SELECT max(writes) FROM t")[0][0] < 2.3 * count
