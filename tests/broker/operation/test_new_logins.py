"""SIGHUP gives a new log-in to a job that waits for the database or the schema registry."""

import signal

from registry import Registry

SETTLED = "SELECT sum(records) FROM batches WHERE state = 'settled'"


def reload(service, old, new):
    service.file.write_text(service.file.read_text().replace(old, new))
    service.signal(signal.SIGHUP)


def test_a_job_that_waits_for_the_database_takes_a_new_password(new_case, database, name):
    database.run(f"CREATE TABLE t (a int); CREATE ROLE {name} LOGIN SUPERUSER PASSWORD 'sesame-1'")
    case = new_case({"in": 1}, **{"output.table": "t", "output.database": database.address_for(name),
                                  "output.database.password": "sesame-1", "output.create.topics": "true"})
    case.feed((None, {"a": 1}))
    case.service.start()
    case.await_rows(SETTLED, [(1,)])
    database.run(f"ALTER ROLE {name} PASSWORD 'sesame-2'")
    database.run(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{name}'")
    case.feed((None, {"a": 2}))
    case.service.await_log("password authentication failed")
    reload(case.service, "sesame-1", "sesame-2")
    case.await_rows(SETTLED, [(2,)])
    assert database.rows("SELECT a FROM t ORDER BY a") == [(1,), (2,)]
    assert "sesame" not in case.service.log()


def test_a_job_that_waits_for_the_registry_takes_a_new_log_in(new_case):
    with Registry(login="job:sesame-1") as registry:
        case = new_case({"in": 1}, sql="INSERT INTO output (value) SELECT value FROM batch;", **{
            "value.format": "registry", "schema.registry.url": registry.url,
            "basic.auth.user.info": "job:sesame-1", "output.create.topics": "true"})
        number = registry.register(f"{case.name}-in-value", '"int"')
        case.service.start()
        registry.user_info = "job:sesame-2"
        case.feed((None, f"\0\0\0\0{chr(number)}\2"))
        case.service.await_log("refuses the credentials")
        reload(case.service, "sesame-1", "sesame-2")
        case.await_rows(SETTLED, [(1,)])
        assert "sesame" not in case.service.log()
