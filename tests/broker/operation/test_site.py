"""What tools/site builds, as a browser shows it."""

import functools
import html
import http.server
import json
import os
import re
import subprocess
import threading

import pytest

import manual
from machine import CHECKOUT
from service import wait_until

MESSAGES = "document.querySelectorAll('.md-search-result__meta + div h2')"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    built = subprocess.run([CHECKOUT / "tools/site", folder], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert built.returncode == 0, built.stdout
    return folder


@pytest.fixture(scope="module")
def address(site):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=site)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


class Browser:
    """Chromium reads the commands of its DevTools from descriptor 3, and answers on 4. It can resolve no name."""

    def __init__(self, folder):
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 >&2', "sh", "chromium-headless-shell", "--no-sandbox", "--remote-debugging-pipe", "--window-size=1400,900",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", f"--user-data-dir={folder}"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.session, self.unread, self.requested = {}, b"", []
        page = self.ask("Target.createTarget", url="about:blank")
        self.session = self.ask("Target.attachToTarget", flatten=True, **page)
        self.ask("Network.enable")

    def ask(self, method, **parameters):
        self.process.stdin.write(json.dumps({"id": 1, "method": method, "params": parameters, **self.session}).encode() + b"\0")
        self.process.stdin.flush()
        while True:
            while b"\0" not in self.unread:
                more = os.read(self.process.stdout.fileno(), 1 << 16)
                assert more, "the browser has ended"
                self.unread += more
            text, self.unread = self.unread.split(b"\0", 1)
            message = json.loads(text)
            if message.get("method") == "Network.requestWillBeSent":
                self.requested.append(message["params"]["request"]["url"])
            if "id" in message:
                return message.get("result", {})

    def value(self, expression):
        """None also while another page loads."""
        return self.ask("Runtime.evaluate", expression=expression).get("result", {}).get("value")

    def open(self, url):
        self.ask("Page.navigate", url=url)
        wait_until(lambda: self.value("document.querySelector('.md-search-result__meta')?.textContent.includes('Type to start')"))

    def search(self, text):
        self.value("document.querySelector('.md-search__input').focus()")
        self.ask("Input.insertText", text=text)
        self.ask("Input.dispatchKeyEvent", type="keyUp", key=text[-1])


@pytest.fixture
def browser(tmp_path):
    started = Browser(tmp_path)
    yield started
    started.session = {}
    started.ask("Browser.close")
    started.process.wait(30)


@pytest.mark.parametrize("message, fix", [
    ("the ledger is stale", "reconcile"),
    ("2027-01-01T03:01:13.730Z warning: orders: the column body gets Debezium's placeholder for a large value in a new row",
     "REPLICA IDENTITY FULL"),
    ("orders.db: its WAL has grown to 900 MiB", "End long reads")])
def test_a_search_for_a_message_finds_its_fix(address, browser, message, fix):
    browser.open(f"{address}/src/man/oncesink-tables.7/")
    browser.search(message)
    wait_until(lambda: browser.value(f"{MESSAGES}.length"))
    browser.value("document.querySelector('.md-search-result__link').click()")
    wait_until(lambda: browser.value("document.querySelector(':target')?.nextElementSibling.textContent"))
    assert fix in browser.value("document.querySelector(':target').nextElementSibling.textContent")
    assert [url for url in browser.requested if not url.startswith((address, "data:"))] == []


def test_each_message_is_found_inside_a_line_of_the_log(address, browser):
    rows = re.findall(r"^\| `([^`]+)`", "".join(re.findall(r"^\| message \|.*\n(?:\|.*\n)+", manual.text("oncesink-troubleshooting.7"), re.M)), re.M)
    assert len(rows) > 50
    browser.open(address)
    for message in rows:
        line = f"warning: orders: {message.replace('...', 'shop')}, so the job goes on"
        browser.value(f"showMessages({json.dumps(line)})")
        wait_until(lambda: message in browser.value(f"[...{MESSAGES}].map(each => each.textContent).join()"))


@pytest.mark.parametrize("words, section", [("soft deletes", "#soft-deletes"), ("hint: --end-time", "#stopping-at-a-time")])
def test_a_search_for_words_finds_their_section(address, browser, words, section):
    browser.open(address)
    browser.search(words)
    wait_until(lambda: browser.value(f"document.querySelector('.md-search-result__list a[href$=\"{section}\"]') !== null"))


def test_each_manual_has_its_title_in_the_sidebar_and_the_blocks_of_its_man_page(site):
    """The two programs read Markdown differently: MkDocs wants more blanks before a block in a list, for example."""
    sidebar = html.unescape((site / "index.html").read_text())
    for page in (CHECKOUT / "src/man").glob("*.[1-9].md"):
        text = page.read_text()
        assert re.search(rf">\s*{re.escape(text[2:].splitlines()[0])}\s*<", sidebar), page
        ours = (site / "src/man" / page.stem / "index.html").read_text().split("<article")[1].split("</article>")[0]
        theirs = subprocess.check_output(["lowdown", page], text=True)
        for tag in "<li>", "<ol", "<pre", "<table>":
            assert ours.count(tag) == theirs.count(tag) - (tag == "<table>") * text.count("\n| message |"), (page.name, tag)
