"""The least that `compare` needs to read MySQL, without Debezium: for the tests of the archive and the package."""

import events
from sql_case import Case


def one_row_copied(topics, folder, name, source, copy):
    """Returns the settings of a job that has copied the source. Its user needs TLS, and they name no certificate."""
    for database in source, copy:
        database.run("CREATE TABLE t (id int PRIMARY KEY)")
    source.run("INSERT INTO t VALUES (1)")
    source.add_user(name, "sesame")
    source.run(f"ALTER USER {name} REQUIRE SSL")
    job = Case(topics, folder, name, {"in": 1}, **{
        "output.table": "t", "output.table.key": "key", "output.database": copy.address,
        "source.database": source.url(name, "sesame", query=""), "source.exclude.columns": ""})
    job.feed(events.Table().event(1, mysql=source.name))
    job.until_end()
    return {setting: value for setting, value in job.service.settings.items() if setting != "ledger.path"}
