"""hmac() in a running job."""

import hmac

from table_line import Line


def test_the_secret_of_hmac_reaches_no_log_ledger_or_answer(kafka, topics, name, tmp_path):
    secret = "made-up-pepper"
    line = Line(kafka, topics, name, tmp_path, None)
    at = line.flags.index("--table")
    line.flags[at:at + 2] = ["-Xpipeline.sql=p.sql", "-Xoutput.table.hash.secret=${env:PEPPER}", "-Xlog.level=debug"]
    line.flags = [f"-Xbootstrap.servers={kafka.bootstrap}", f"-Xinput.topics={name}", *line.flags[at:], "job.conf"]
    (tmp_path / "job.conf").write_text("")
    (tmp_path / "p.sql").write_text("CREATE TABLE t (h); INSERT INTO t SELECT hmac(value) FROM batch")
    line.send((None, b"a"))
    told = line.run(PEPPER=secret) + line.call("oncesinkd", "--check", PEPPER=secret)
    told += line.call("oncesink-recover", "status", "--json", PEPPER=secret)
    assert line.ledger("SELECT h FROM t") == [{"h": hmac.new(secret.encode(), b"a", "sha256").hexdigest()}]
    assert secret not in told and not [path for path in tmp_path.glob(f"{name}.db*") if secret.encode() in path.read_bytes()]
