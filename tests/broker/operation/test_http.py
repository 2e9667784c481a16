"""http.listen of a real job: ready when it is, the metrics of the file, and nothing is held up."""

import contextlib
import html
import json
import re
import socket
import sqlite3
import subprocess
import time

import prometheus_text
import pytest
from job_status import address, await_not_told, await_told, get
from proxy import cut_before
from service import SLOWNESS, wait_until


def await_answer(service, path, status, words="", timeout_s=120):
    deadline = time.monotonic() + timeout_s * SLOWNESS
    while (answer := get(service, path))[0] != status or words not in answer[1]:
        assert time.monotonic() < deadline, f"{answer}\n{service.log_tail()}"
        time.sleep(0.05)
    return answer[1]


def test_it_is_ready_while_brokers_are_there(proxied, peer, new_job):
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), settings={
        "bootstrap.servers": kafka.proxied_bootstrap, "http.listen": "127.0.0.1:0"})
    away = proxy.add(cut_before(), times=None)
    job.service.start()
    assert get(job.service, "/livez") == (200, "alive\n")
    status, text = get(job.service, "/readyz")
    assert status == 503 and text.startswith("starting"), text
    proxy.remove(away)
    await_answer(job.service, "/readyz", 200, "settled up to batch 0, ")
    away = proxy.add(cut_before(), times=None)
    await_told(job.service, "held up: ", ready=False)
    assert get(job.service, "/livez") == (200, "alive\n")
    proxy.remove(away)
    job.feed(300)
    job.await_relayed(300)
    await_not_told(job.service, "held up: ")
    job.service.stop()


def test_metrics_are_those_of_the_file(new_job):
    job = new_job(settings={"http.listen": "127.0.0.1:0", "metrics.file": "m.prom"})
    job.feed(900)
    job.service.start()
    job.await_relayed(900)
    text = await_answer(job.service, "/metrics", 200, f'records_total{{job_name="{job.name}"}} 900')
    by_file = prometheus_text.parse((job.service.folder / "m.prom").read_text())
    assert prometheus_text.parse(text).keys() == by_file.keys()
    job.service.stop()


def page_in_a_browser(service, folder):
    """The page's text as a browser has it after it ran the script, one line an element."""
    shown = subprocess.run(
        ["chromium-headless-shell", "--no-sandbox", f"--user-data-dir={folder}",
         "--virtual-time-budget=2000", "--dump-dom", f"http://{address(service)}/"],
        capture_output=True, text=True, timeout=60, check=True).stdout
    body = shown.split("<body>")[1].split("<script>")[0]
    return html.unescape(re.sub(r"(\s*<[^>]*>\s*)+", "\n", body))


def test_the_page_shows_a_person_what_the_ledger_has(new_job, tmp_path):
    job = new_job(settings={"http.listen": "127.0.0.1:0"})
    job.feed(1234)
    job.service.start()
    job.await_relayed(1234)
    await_answer(job.service, "/data.json", 200, '"in_doubt":null')
    output, = job.outputs
    # The clock's minute may end at any moment. So the job's batches are counted in one that won't.
    with sqlite3.connect(job.service.ledger) as ledger:
        ledger.execute("DELETE FROM oncesink_minute")
        ledger.execute("INSERT INTO oncesink_minute SELECT unixepoch() / 60 + 60, max(batch), count(*),"
                       " 1234, 1234, 9000, 9000, NULL, 9000 FROM batches")
    page = page_in_a_browser(job.service, tmp_path / "browser")
    assert f"\nOutput topics\n{output}\n" in page and "Lag\nfrom the first full minute on\n" in page, page
    with sqlite3.connect(job.service.ledger) as ledger:         # five minutes ago
        ledger.execute("INSERT INTO oncesink_minute VALUES (unixepoch() / 60 - 5, 0, 60, 6000, 6000,"
                       " 1, 2500, NULL, 77)")
    page = page_in_a_browser(job.service, tmp_path / "browser")
    assert page.strip().startswith(f"{job.name}\nready: settled up to batch "), page
    assert "Records in\n1,234\nRecords out\n1,234\nSet aside\n0\nLag\n0\n" in page, page
    for chart in ("Records\nin\nhighest 100/s", "Processing time\nlongest\nhighest 2.5 s",
                  "Scheduling delay\nlongest\nhighest 1 ms", "Lag\nrecords\nhighest 77"):
        assert f"\n{chart}\n" in page, page
    for partition in job.service.rows("SELECT topic, partition, lag, next_offset FROM lag"):
        topic, number, lag, offset = partition
        assert f"\n{topic}\n{number}\n{lag}\n{offset:,}\n" in page, page
    for batch, records in job.service.rows("SELECT batch, records FROM batches"):
        assert re.search(rf"\n{batch}\n[-0-9: ]+\n{records:,}\n", page), page
    assert "process " in page                   # the event of the start
    data = json.loads(get(job.service, "/data.json")[1])
    assert data["totals"]["records"] == 1234
    job.service.stop()


def test_the_page_gives_back_pressure_s_rate_only_if_that_rate_is_the_limit(new_job, tmp_path):
    """The ledger gets a last batch, five minutes ago, with the limit in question."""
    job = new_job(settings={"http.listen": "127.0.0.1:0", "rate.max.per.partition": 500})
    job.feed(3)
    job.service.start()
    job.await_relayed(3)
    await_answer(job.service, "/data.json", 200, '"in_doubt":null')

    def page_after(script):
        with contextlib.closing(sqlite3.connect(job.service.ledger, timeout=60)) as ledger:
            ledger.executescript(script)
        return page_in_a_browser(job.service, tmp_path / "browser")

    page = page_after("""
        DROP TRIGGER oncesink_batch_plan_kept; DROP TRIGGER oncesink_batch_outcome_kept;
        UPDATE oncesink_batch SET limited_by = 'cap', rate = 19169;
        DELETE FROM oncesink_minute;
        INSERT INTO oncesink_minute SELECT unixepoch() / 60 - 5, max(batch), 60, 90000, 90000, 1, 1, 19169, 0 FROM batches""")
    assert "\nLimited by\nrate.max.per.partition\n" in page and "\nRecords\nin\nhighest 1,500/s\n" in page, page
    assert "19,169" not in page, page
    chart = "\nRecords\nin\nallowed by back-pressure\nhighest 19,169/s\n"
    page = page_after("UPDATE oncesink_batch SET limited_by = 'estimator'")
    assert "\nLimited by\nbackpressure.enabled, 19,169/s\n" in page and chart in page, page
    page = page_after("UPDATE oncesink_batch SET limited_by = 'none';"
                      "UPDATE oncesink_setting SET value = '0' WHERE name = 'rate.max.per.partition'")
    assert chart in page, page


@pytest.mark.parametrize("place", ["sqlite", "postgres"])
def test_the_page_shows_a_job_s_tables_and_rows(request, new_case, tmp_path, place):
    settings = {"output.database": request.getfixturevalue("database").address} if place == "postgres" else {}
    case = new_case({"in": 1}, **settings, **{"output.table": "clicks", "output.table.rules": "append",
                                            "output.create.tables": "true", "http.listen": "127.0.0.1:0"})
    del case.service.settings["output.topic"], case.service.settings["error.topic"]
    case.service.start()
    for total in 25, 50:
        case.feed(*[(None, {"ms": 1})] * 25)
        wait_until(lambda: case.service.rows("SELECT records FROM totals")[0][0] == total)
    page = page_in_a_browser(case.service, tmp_path / "browser")
    assert "\nRows written\n50\n" in page and "\nTables\nclicks\n" in page and "Records out" not in page, page
    if place == "sqlite":
        with contextlib.closing(sqlite3.connect(case.service.ledger, timeout=60)) as ledger:
            ledger.executescript('CREATE TABLE "<i>" (n); UPDATE oncesink_ledger SET total_batches = total_batches + 1')
        page = page_in_a_browser(case.service, tmp_path / "browser")
        assert re.search(r"\nRows written, last \d+ batches\n50\n", page) and "\nTables\n<i>, clicks\n" in page, page


def test_readers_that_dawdle_hold_up_no_batch(new_job):
    """More connections than the server takes, each with half a request, while records are relayed."""
    job = new_job(settings={"http.listen": "127.0.0.1:0"})
    job.service.start()
    host, port = address(job.service).split(":")
    dawdlers = [socket.create_connection((host, int(port))) for _ in range(40)]
    try:
        for dawdler in dawdlers:
            dawdler.sendall(b"GET /metrics HTTP/1.1\r\nHost:")
        job.feed(3000)
        job.await_relayed(3000)
        job.service.stop()          # doesn't wait for them either
    finally:
        for dawdler in dawdlers:
            dawdler.close()
    job.assert_exactly_once(3000)


def test_without_the_setting_it_costs_nothing(new_job):
    """The library brings eight others with it: it is loaded only when it is used."""
    job = new_job()
    job.service.start()
    with open(f"/proc/{job.service.pid}/maps") as maps:
        assert not re.search("microhttpd|gnutls", maps.read())
    assert "HTTP" not in job.service.log()
    job.service.stop()
