"""The report page and the explorer in headless Chromium."""

import json
import re
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import unquote, urlsplit

import pytest

from tests.support.common import ROOT
from tests.support.manual import read_page
from tests.support.pages import launch_browser, run_explorer

expect = pytest.importorskip("playwright.sync_api").expect
expect.set_options(timeout=60_000)

COMMIT = ROOT / "specs" / "forgetful_commit.dsm"
RESTART = ("--faults", "restart Coordinator at most 1")
MARKUP = "</script><!--<img src=x onerror=alert(1)> $data"


@pytest.fixture(scope="module")
def browser():
    with launch_browser() as browser:
        yield browser


@pytest.fixture
def page(browser):
    errors = []
    with browser.new_page(viewport={"width": 1440, "height": 800}) as page:
        page.on("pageerror", lambda error: errors.append(error.message))
        page.on("console", lambda message: errors.append(message.text))
        yield page
    assert errors == []


@pytest.fixture
def show(run_dsmc, page, tmp_path):
    def run(*args):
        path = tmp_path / "page.html"
        run_dsmc(*args, "--html", path, catch_exceptions=False)
        page.context.set_offline(True)
        page.goto(path.as_uri())

    return run


def press(page, keys, position):
    for key in keys.split():
        page.keyboard.press(key)
    expect(page.locator("#position")).to_have_text(f"Step {position}")


def test_step_follow_filter_and_link(page, show):
    show("check", COMMIT, *RESTART)
    press(page, "a Home ArrowRight", "1 of 8")
    expect(page.locator("#state mark")).to_have_text(["prepared"])
    expect(page.locator("#messages .item")).to_contain_text(["Vote", "Prepare"])
    expect(page.locator(".line.current").first).to_contain_text("on Prepare")
    press(page, "f", "4 of 8")
    expect(page.locator(".card.acting h3")).to_contain_text("down")
    press(page, "]", "5 of 8")
    page.click("#filters button:text('Participant.2')")
    expect(page).to_have_url(re.compile("step=5&hide=1&message="))
    page.reload()
    assert page.locator(".step.faded").evaluate_all("s => s.map(e => e.id)") == ["step-2", "step-8"]
    expect(page.locator("#followed")).to_contain_text("Decide")
    press(page, "[ [", "2 of 8")
    page.click("#export")
    with page.expect_download() as download:
        page.click("#download")
    assert download.value.suggested_filename == "agreement_regression.dsm"
    assert "scenario agreement_regression impossible" in download.value.path().read_text()


def test_seven_nodes_and_200_steps(page, show):
    show("check", ROOT / "tests" / "data" / "token_ring.dsm", "--no-minimise")
    press(page, "a PageUp PageUp k", "179 of 200")
    for selector in (".row[aria-current=true]", ".lane-names", ".card.acting", ".line.current"):
        expect(page.locator(selector).first).to_be_in_viewport(ratio=0.7)
    expect(page.locator(".card")).to_have_count(7)


WIDE = """message Replicate(term: 0..1, entry: option<bool>)
role Storage_Replica[9] {
  var got: 0..2
  start { if self.index == 0 { send Replicate(1, some(true)) to Storage_Replica.2 } }
  on Replicate(t, e) when self.index < 8 { send Replicate(t, e) to Storage_Replica[self.index + 1] }
  on[1] Replicate when self.index == 8 { got += 1; got += 1 }
}
invariant quiet { Storage_Replica.9.got < 2 }"""


def expect_lanes_in_view(page, names):
    lanes = page.locator(".lane-names .lane text")
    expect(lanes).to_have_text(names)
    for lane in lanes.all():
        expect(lane).to_be_in_viewport(ratio=0.99)


def test_nine_wide_lanes_are_in_view_and_scroll_only_in_a_narrow_window(page, show, spec):
    show("check", spec(WIDE))
    for keys, step in (("End", 10), ("a k", 9), ("Home j", 1)):
        press(page, keys, f"{step} of 10")
        expect_lanes_in_view(page, [f"Storage_Replica.{n}" for n in range(1, 10)])
        assert page.locator(".lane-names").evaluate("e => e.getScreenCTM().a") > 0.7
        expect(page.locator(".card.acting")).to_be_in_viewport()
    page.set_viewport_size({"width": 600, "height": 800})
    press(page, "End", "10 of 10")
    expect(page.locator("#step-10 circle")).to_be_in_viewport()


def read_cards(page):
    """Return the rows of the state panel by card, without the values that are struck out."""
    return page.locator(".card").evaluate_all("""cards => Object.fromEntries(cards.map((card) => {
      const copy = card.cloneNode(true);
      for (const old of copy.querySelectorAll("del")) { old.nextSibling.remove(); old.remove(); }
      const rows = [...copy.querySelectorAll("dt")].map((e) => [e.textContent, e.nextSibling.textContent]);
      return [copy.querySelector("h3").textContent, Object.fromEntries(rows)];
    }))""")


@pytest.fixture
def signup(spec):
    return spec(re.search(r"(?ms)^spec signup$.*?(?=^```)", read_page("brief"))[0])


def test_a_service_has_a_lane_and_a_row_of_state_for_each_thread(page, show, signup):
    show("check", signup, "-m", "bug")
    threads = ["Server (thread 0)", "Server (thread 1)"]
    for button in ("#brief", "#normal", "#full"):
        page.click(button)
        expect_lanes_in_view(page, ["Client.1", "Client.2", *threads, "db"])
        assert page.locator("#diagram").evaluate("e => e.scrollWidth <= e.clientWidth")
    page.locator(".row", has_text="db: read").first.click(position={"x": 5, "y": 5})
    cards = read_cards(page)
    assert list(cards) == ["Client.1", "Client.2", "Server", "db"]
    assert cards["Client.2"] == {"owned": "none", "main": "line 16"}
    assert cards["Server"] == {"thread 0": "line 30, row = none, name = 1", "thread 1": "idle"}
    assert cards["db"] == {"rows": "[2: Client.1]", "errors": "{}"}
    page.click("#filters button:text('Server')")
    expect(page.locator(".lane.faded")).to_have_text(threads)


def test_it_opens_on_the_story_of_the_picture(page, show, signup, tmp_path):
    show("check", signup, "-m", "bug", "--out", tmp_path)
    picture = next(tmp_path.rglob("one_owner.svg")).read_text("utf-8")
    drawn = page.locator(".step, .message").evaluate_all("all => all.map((e) => e.id)")
    assert drawn == re.findall(r'id="((?:step|message)-\d+)"', picture)
    omitted = page.locator(".row").evaluate_all("all => all.map((e) => e.matches('.omitted'))")
    press(page, "Home", "0 of 24")
    for number in (n for n in range(1, 25) if not omitted[n]):
        press(page, "j", f"{number} of 24")
    number = omitted.index(True, 1)
    page.fill("#slider", str(number))
    expect(page.locator("#step")).to_contain_text("leaves out this step")
    page.click("#full")
    expect(page).to_have_url(re.compile("steps=all"))
    page.reload()
    expect(page.locator(".step")).to_have_count(25)
    press(page, "k j", f"{number} of 24")


def test_a_queue_that_hides_its_state_has_no_card(page, show):
    show("check", ROOT / "models" / "guide" / "outbox.dsm", "-m", "bug")
    cards = read_cards(page)
    assert list(cards) == ["Shop", "Warehouse", "db", "Faults left"]
    assert cards["Warehouse"] == {"seen": "{}", "parcels": "0"}
    page.keyboard.press("Home")
    expect(page.locator("#source h2")).to_contain_text("outbox.dsm")


def test_a_thread_shows_its_timer_and_locals_only_while_it_needs_them(page, show, spec):
    code = "var n: 0..3 = 1\nprocess {\nlet seen = n\nsleep 2\nn := seen + 1 }"
    show("check", spec(f"role A {{ {code} }}\ninvariant p {{ A.1.n == 1 }}"))
    assert read_cards(page) == {"A": {"n": "2", "main": "stopped"}}
    page.click("#full")
    page.locator(".row", has_text="sleeps").click()
    assert read_cards(page)["A"]["main"] == "line 4, ticks left to wait = 2, seen = 1"


@pytest.mark.parametrize("doc", ["", "It stays\n## small. So it fits."])
def test_the_header_says_each_thing_once(page, show, spec, doc):
    show("check", spec(f"var n: 0..7\naction up {{ n := 7 }}\n## {doc}\ninvariant p {{ n < 2 }}"))
    header = page.locator("#explanation")
    for part in ("violated", "is 7", *(("It stays small", "So it fits") if doc else ())):
        assert header.inner_text().count(part) == 1
    page.click("#explanation summary")
    assert "n < 2 is false" in header.inner_text()


def test_a_lasso_without_roles_wraps_and_its_comments_stay_text(page, show, spec):
    text = f"var n: 0..2 = 0\nfair action flip {{ n := 1 - n }}\n## {MARKUP}\neventually two {{ n == 2 }}"
    show("check", spec(text))
    expect(page.locator("#explanation")).to_contain_text(MARKUP)
    expect(page.locator("#source")).to_contain_text(MARKUP)
    press(page, "End j", "1 of 2")


def test_a_long_table_opens_with_the_headline_and_its_brief_picture(page, show, spec):
    holding = "".join(f"invariant fine{n} {{ A.1.n < {n + 4} }}\n" for n in range(9))
    role = "role A { var n: 0..3; action up { n := 3 } }"
    show("check", spec(f"{role}\n{holding}## {MARKUP}\ninvariant p {{ A.1.n < 2 }}"))
    expect(page.locator(".failure h2")).to_contain_text("<img src=x")
    picture = page.locator(".failure img")
    expect(picture).to_be_in_viewport(ratio=0.99)
    (view,) = json.loads(page.locator("#data").text_content())["views"]
    assert unquote(picture.get_attribute("src")).endswith(view["brief"]["markup"])

    page.emulate_media(color_scheme="dark")
    for figure in page.locator("#results img").all():
        expect(figure).to_have_css("filter", re.compile("invert"))
    picture.click()
    press(page, "", "1 of 1")


def test_the_explorer_says_why_its_check_has_no_results(page):
    page.route("**/api/check", lambda route: route.fulfill(json={"errors": "out of memory"}))
    with run_explorer(COMMIT) as url:
        page.goto(url)
        expect(page.locator("#start")).to_have_value("1")
        page.click("text=All results")
        expect(page.locator("#results .errors")).to_have_text("out of memory")
        page.goto("about:blank")


def test_a_recorded_history(page, show, spec):
    events = [("write", "1"), ("read", json.dumps(MARKUP))]
    text = "\n".join(
        f"{{:process 0 :type :{kind} :f :{name} :value {value}}}"
        for name, value in events
        for kind in ("invoke", "ok")
    )
    show("history", "check", spec(text, "<b>.edn"), "-g", "linearizable")
    expect(page.locator("#title")).to_contain_text("<b>.edn")
    expect(page.locator("#state [aria-current=true]")).to_contain_text(MARKUP[:20])
    page.click("text=All results")
    page.click("#results a")
    press(page, "k k", "2 of 4")
    expect(page.locator("#state [aria-current=true]")).to_contain_text("write")


def test_explorer(page, spec):
    text = COMMIT.read_text("utf-8")
    with run_explorer(spec(text), *RESTART) as url:
        page.goto(url)
        page.click("#choice-list button:has-text('give_up') >> nth=0")
        press(page, "1 1 u", "2 of 2")
        page.click("#export")
        expect(page.locator("#scenario")).to_contain_text("Coordinator.give_up")
        page.keyboard.press("Escape")

        page.click("#tabs a.violated")
        press(page, "", "8 of 8")
        press(page, "a Home j j j 1", "4 of 4")
        page.fill("#expression", "Coordinator.1.decided")
        page.locator("#expression").press("Enter")
        expect(page.locator("#watches b")).to_have_text("true")
        page.click("#undo")
        expect(page.locator("#watches b")).to_have_text("false")
        press(page, "End", "8 of 8")

        spec(text.replace("votes += p", "vots += p"))
        expect(page.locator("#errors")).to_contain_text("did you mean `votes`")
        spec(text.replace("when not decided {", "when not decided and votes != {} {"))
        expect(page.locator("#notice")).to_contain_text("Step 7 of this path is no longer enabled")
        expect(page.locator("#errors")).to_be_hidden()
        page.click("#show-disabled")
        expect(page.locator("#choice-list")).to_contain_text("✗ votes != {}")
        expect(page.locator("#tabs .holds")).to_contain_text("agreement")
        page.goto("about:blank")


def test_the_server_answers_only_its_own_page():
    with run_explorer(COMMIT) as url:
        address = urlsplit(url)
        origin = f"http://{address.netloc}"
        body = json.dumps({"model": "", "path": "", "text": ""})

        def status(path, body=None, **headers):
            with closing(HTTPConnection(address.netloc)) as connection:
                connection.request(
                    "POST" if body else "GET", address.path[:-1] + path, body, headers
                )
                return connection.getresponse().status

        assert address.hostname == "127.0.0.1"
        assert status("/") == status("/api/view", body, Origin=origin) == 200
        assert status("/", Host=f"other.invalid:{address.port}") == 403
        assert status("/api/view", body) == 403
        for other in ("null", "http://other.invalid", origin + "0"):
            assert status("/api/view", body, Origin=other) == 403
        assert status("/api/view", "[", Origin=origin) == 400
        for path in ("/pyproject.toml", "/../pyproject.toml", f"/{COMMIT.name}"):
            assert status(path) == 404


def test_a_byzantine_node_is_not_called_down(page, show, spec):
    text = """message M(lie: bool)
    role A { on start { send M(false) to B } }
    role B { var fooled: bool = false; on M(lie) { fooled := lie } }
    faults { byzantine A at most 1 }
    invariant safe { not B.1.fooled }"""
    show("check", spec(text))
    page.keyboard.press("End")
    expect(page.locator(".card h3 .fault")).to_have_text(["Byzantine"])
