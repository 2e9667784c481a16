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

from machine import CHECKOUT
from service import wait_until

MESSAGES = "document.querySelectorAll('.md-search-result__meta + div h2')"
PAGES = sorted((CHECKOUT / "src/man").glob("*.[1-9].md"))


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


def rows_of_messages():
    """(The first message of a row, the row's last cell), of all manuals."""
    tables = "".join(table for page in PAGES for table in re.findall(r"^\| message \|.*\n(?:\|.*\n)+", page.read_text(), re.M))
    return re.findall(r"^\| `([^`]+)`.* \| (.*) \|$", tables, re.M)


def test_a_search_for_a_message_finds_its_fix(address, browser):
    message, fix = max(((message, fix) for message, fix in rows_of_messages() if re.match(r"[\w ]{12}", fix)), key=lambda row: len(row[0]))
    browser.open(f"{address}/src/man/{PAGES[0].stem}/")
    browser.search(f"2027-01-01T03:01:13.730Z warning: orders: {message.replace('...', 'shop')}")
    wait_until(lambda: browser.value(f"{MESSAGES}.length"))
    browser.value("document.querySelector('.md-search-result__link').click()")
    wait_until(lambda: browser.value("document.querySelector(':target')?.nextElementSibling.textContent"))
    assert browser.value("document.querySelector(':target').nextElementSibling.textContent").startswith(fix[:12])
    assert [url for url in browser.requested if not url.startswith((address, "data:"))] == []


def test_each_message_is_found_inside_a_line_of_the_log(address, browser):
    rows = rows_of_messages()
    assert len(rows) >= 30
    browser.open(address)
    for message, _ in rows:
        line = f"warning: orders: {message.replace('...', 'shop')}, so the job goes on"
        browser.value(f"showMessages({json.dumps(line)})")
        wait_until(lambda: message in browser.value(f"[...{MESSAGES}].map(each => each.textContent).join()"))


@pytest.mark.parametrize("query", ["{}", "hint: --{}"])
def test_a_search_for_words_finds_their_section(address, browser, query):
    words = max((heading.lower() for page in PAGES for heading in re.findall(r"^## (\w+ \w+)$", page.read_text(), re.M)), key=len)
    browser.open(address)
    browser.search(query.format(words))
    section = "#" + words.replace(" ", "-")
    wait_until(lambda: browser.value(f"document.querySelector('.md-search-result__list a[href$=\"{section}\"]') !== null"))


def test_the_front_page_has_the_version(address, browser):
    version = re.search(r"project\(oncesink VERSION (\S+)", (CHECKOUT / "CMakeLists.txt").read_text())[1]
    browser.open(address)
    assert f"Oncesink {version}" in browser.value("document.querySelector('header').innerText")


def test_no_page_repeats_its_title_in_the_line_of_its_man_page(site):
    for page in PAGES:
        name, what = page.read_text().splitlines()[2].split(": ", 1)
        article = html.unescape((site / "src/man" / page.stem / "index.html").read_text().split("<article")[1].split("</article>")[0])
        assert article.count("<h1") == 1 and f"{name}: {what}" not in article and name in article, page.name


def test_long_lines_of_code_wrap(address, browser):
    def longest_line(page):
        return max(map(len, "".join(page.read_text().split("```")[1::2]).splitlines()), default=0)

    browser.ask("Emulation.setDeviceMetricsOverride", width=400, height=900, deviceScaleFactor=1, mobile=False)
    browser.open(f"{address}/src/man/{max(PAGES, key=longest_line).stem}/")
    hidden_pixels = browser.value("[...document.querySelectorAll('pre > code')].map(code => code.scrollWidth - code.clientWidth).join(' ')")
    assert set(hidden_pixels.split()) == {"0"}


def test_the_sidebar_has_each_manual_once_in_the_order_of_the_index(address, browser):
    tasks = (CHECKOUT / "src/man/README.md").read_text().split("\n## ", 1)[-1]
    browser.open(address)
    links = browser.value("[...document.querySelectorAll('.md-nav--primary a.md-nav__link')].map(link => link.href).join(' ')")
    wanted = list(dict.fromkeys(re.findall(r"\]\(([^/)]+\.\d)\.md", tasks)))
    assert [page for page in re.findall(r"/src/man/(\S+\.\d)/", links) if page in wanted] == wanted


def test_each_manual_has_its_title_in_the_sidebar_and_the_blocks_of_its_man_page(site):
    """The two programs read Markdown differently: MkDocs wants more blanks before a block in a list, for example."""
    sidebar = html.unescape((site / "index.html").read_text())
    for page in PAGES:
        text = page.read_text()
        assert re.search(rf">\s*{re.escape(text[2:].splitlines()[0])}\s*<", sidebar), page
        ours = (site / "src/man" / page.stem / "index.html").read_text().split("<article")[1].split("</article>")[0]
        theirs = subprocess.check_output(["lowdown", page], text=True)
        for tag in "<li>", "<ol", "<pre", "<table>":
            assert ours.count(tag) == theirs.count(tag) - (tag == "<table>") * text.count("\n| message |"), (page.name, tag)
