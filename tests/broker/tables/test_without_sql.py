"""A job that fills PostgreSQL with output.table has no SQL of the user's, so its batch runs nothing of src/sql."""

import pytest

from callgrind import functions_of_a_batch, with_callers
from service import PRESET

pytestmark = pytest.mark.skipif(PRESET in ("asan", "tsan"), reason="Valgrind can't run a program that has a sanitizer")

TABLES = {"output.table": "t", "output.table.key": "key", "output.create.tables": "true"}


def functions_in_sql(case):
    ran = functions_of_a_batch(
        case.service, lambda first: case.feed(*(({"id": n}, {"id": n, "v": "a"}) for n in range(first, first + 50))), 50)
    assert ("job/tables/output_table.c", "output_table_run") in ran
    return {at: callers for at, callers in ran.items() if at[0].startswith("sql/")}


@pytest.mark.parametrize("settings", [{}, {"group.share": "true", "delivery.mode": "transactional"}], ids=["alone", "shared"])
def test_a_batch_into_postgres_runs_nothing_of_sql(new_case, database, settings):
    in_sql = functions_in_sql(new_case({"in": 1}, **TABLES, **settings, **{"output.database": database.address}))
    assert not in_sql, with_callers(in_sql)
    assert database.rows("SELECT count(*) FROM t") == [(100,)]


def test_a_batch_into_the_ledger_does(new_case):
    assert ("sql/tables/sqlite_table_write.c", "sqlite_table_write") in functions_in_sql(new_case({"in": 1}, **TABLES))
