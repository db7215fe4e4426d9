"""The report page and the explorer in headless Chromium."""

import json
import re
import struct
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import unquote, urlsplit
from xml.etree import ElementTree as ET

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
    return spec(re.search(r"(?ms)^spec signup$.*?(?=^```)", read_page("components"))[0])


def test_a_service_has_a_lane_and_a_row_of_state_for_each_thread(page, show, signup):
    show("check", signup, "-m", "bug")
    threads = ["Server (thread 0)", "Server (thread 1)"]
    for button in ("#brief", "#normal", "#full"):
        page.click(button)
        expect_lanes_in_view(page, ["Client.1", "Client.2", *threads, "db"])
        assert page.locator("#diagram").evaluate("e => e.scrollWidth <= e.clientWidth")
    page.locator(".row", has_text="db: read").first.click(position={"x": 5, "y": 5})
    cards = read_cards(page)
    assert list(cards) == ["Server", "Client.1", "Client.2", "db"]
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


JOBS = """import "std/queue.dsm"
import "std/topic.dsm"
use jobs: Queue<Worker, 1..3>
use news: Topic<Worker, 1..3>
role Boss { on start { jobs.publish(1); jobs.publish(2); jobs.publish_ordered(7, 3); news.publish(0, 3) } }
role Worker {
  var last: 0..3 = 0
  on jobs.deliver(job) { last := job }
  on news.deliver(_, _, _) { skip }
}
invariant first_job { Worker.last != 2 }"""


def test_the_state_shows_what_a_queue_and_a_topic_hold(page, show, spec):
    show("check", spec(JOBS))
    cards = read_cards(page)
    assert cards["jobs"] == {"waiting": "1, 3 with key 7", "taken": "2 by Worker"}
    assert cards["news"]["partition 0"] == "3"
    page.keyboard.press("Home")
    assert read_cards(page)["jobs"] == {"waiting": "nothing", "taken": "nothing"}
    expect(page.locator("#source h2")).to_contain_text("spec.dsm")


def test_a_changed_variable_comes_first_in_a_low_window(page, show, spec):
    others = "".join(f"var other{n}: bool; " for n in range(20))
    text = WIDE.replace("var got", f"{others}var got")
    page.set_viewport_size({"width": 1366, "height": 680})
    show("check", spec(text))
    press(page, "End", "10 of 10")
    first_card = page.locator(".card").first
    expect(first_card.locator("h3")).to_have_text("Storage_Replica.9")
    expect(first_card.locator("dt").first).to_have_text("got")
    expect(first_card.locator("mark").first).to_be_in_viewport(ratio=0.99)


def save(page, button):
    with page.expect_download() as download:
        page.click(button)
    return download.value.suggested_filename, download.value.path().read_bytes()


def list_texts(picture):
    """Return the sorted texts of an SVG document, which must be well formed."""
    texts = ET.fromstring(picture).iter("{http://www.w3.org/2000/svg}text")
    return sorted(text.text for text in texts)


def test_the_shown_picture_is_saved_as_svg_and_png(page, show, tmp_path):
    show("check", COMMIT, *RESTART, "--detail", "brief", "--out", tmp_path / "out")
    written = next(tmp_path.rglob("agreement.svg")).read_bytes()
    name, brief = save(page, "#save-svg")
    assert (name, list_texts(brief)) == ("agreement.svg", list_texts(written))
    assert b"opacity" not in brief

    page.click("#full")
    page.click("#filters button:text('Participant.2')")
    _, full = save(page, "#save-svg")
    assert len(list_texts(full)) > len(list_texts(brief))
    assert b'opacity="0.15"' in full

    name, png = save(page, "#save-png")
    size = ET.fromstring(full).attrib
    assert (name, png[1:4]) == ("agreement.png", b"PNG")
    assert struct.unpack(">II", png[16:24]) == (2 * int(size["width"]), 2 * int(size["height"]))


def test_a_followed_message_fades_nothing_in_a_saved_picture(page, show):
    show("check", COMMIT, *RESTART)
    press(page, "a Home j ]", "3 of 8")
    expect(page.locator("#diagram .following")).to_have_count(1)
    assert b"opacity" not in save(page, "#save-svg")[1]


def read_scale(page):
    return page.locator(".lane-names").evaluate("e => e.getScreenCTM().a")


def test_a_diagram_that_is_too_wide_to_read_opens_brief_and_can_be_zoomed(page, show, signup):
    page.set_viewport_size({"width": 500, "height": 800})
    show("check", signup, "-m", "bug")
    expect(page.locator("#brief")).to_have_attribute("aria-pressed", "true")
    page.click("#normal")
    assert 0.69 < read_scale(page) < 0.9
    expect(page).to_have_url(re.compile("steps=normal"))
    page.reload()
    expect(page.locator("#normal")).to_have_attribute("aria-pressed", "true")
    page.keyboard.press("z")
    assert read_scale(page) == pytest.approx(1, abs=0.01)


def test_the_state_has_no_bookkeeping_of_transactions(page, show, spec):
    text = """import "std/database.dsm"
    enum Work { pay }
    history s: saga<Work>
    use db: Database<0..0, bool>
    role A {
      var done: bool = false
      process { db.begin(); db.write(0, true); s.begin; s.step(pay); s.end; db.commit(); done := true }
    }
    guarantee all_or_compensated(s)
    invariant p { not A.1.done }"""
    show("check", spec(text))
    assert set(read_cards(page)["A"]) == {"done", "main"}


def test_the_keys_scroll_the_results_without_a_click(page, show, spec):
    models = "".join(f"model m{n} {{}}\n" for n in range(24))
    show("test", spec(f"var n: 0..1\naction flip {{ n := 1 - n }}\n{models}"))
    last = page.locator("#results > details").last
    expect(last).not_to_be_in_viewport()
    page.keyboard.press("End")
    expect(last).to_be_in_viewport()


@pytest.mark.parametrize("width", [1440, 800])
def test_the_results_keep_their_place(page, show, spec, width):
    models = "".join(f"model m{n} {{ expect small violated }}\n" for n in range(24))
    page.set_viewport_size({"width": width, "height": 500})
    show(
        "test", spec(f"var n: 0..1\naction up {{ n := 1 }}\ninvariant small {{ n < 1 }}\n{models}")
    )
    section = page.locator("#results > details", has_text="m19")
    link = section.locator("table a")
    section.locator("summary").click()
    link.scroll_into_view_if_needed()
    place = link.bounding_box()

    for go_back in (page.go_back, lambda: page.click("text=All results")):
        link.click()
        expect(page).to_have_title(re.compile("^small · .*m19"))
        go_back()
        expect(link).to_be_in_viewport()
        assert link.bounding_box() == place
    page.reload()
    expect(link).to_be_in_viewport()
    expect(page.locator("#results > details[open]")).to_have_count(1)
    expect(page).to_have_title("Results · dsmc")


def test_an_exported_scenario_runs_where_the_page_says(page, show, spec, run_dsmc, tmp_path):
    """The model has the name of its spec, so an import from its own folder would find the wrong file."""
    for folder in ("specs", "models"):
        (tmp_path / folder).mkdir()
    spec("var n: 0..1\naction up { n := 1 }\ninvariant small { n < 1 }", "specs/up.dsm")
    show("check", spec('model bug of "../specs/up.dsm" { expect small violated }', "models/up.dsm"))
    page.click("#export")
    path = Path(page.locator("#scenario p code").first.inner_text())
    assert path.resolve() == tmp_path / "specs" / "small_regression.dsm"
    path.write_bytes(save(page, "#download")[1])
    assert run_dsmc("test", path).exit_code == 1  # the spec still has its bug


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
    assert "Phantom value" in "".join(list_texts(save(page, "#save-svg")[1]))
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
        expect(page.locator("#notice")).to_contain_text("Step 7 of this path no longer matches")
        expect(page.locator("#errors")).to_be_hidden()
        page.click("#show-disabled")
        expect(page.locator("#choice-list")).to_contain_text("✗ votes != {}")
        expect(page.locator("#tabs .holds")).to_contain_text("agreement")
        page.goto("about:blank")


def test_undo_undoes_steps_and_the_results_stay(page, spec):
    text = COMMIT.read_text("utf-8")
    with run_explorer(spec(text)) as url:
        page.goto(url)
        expect(page.locator("#undo")).to_be_disabled()
        first_choice = page.locator("#choice-list button").first
        first_choice.evaluate("button => { button.click(); button.click() }")  # a double click
        press(page, "", "1 of 1")
        press(page, "u", "0 of 0")
        press(page, "1 1 1", "3 of 3")

        page.click("text=All results")
        verdict = page.locator("#results td .badge").first
        expect(verdict).to_be_visible()
        page.reload()
        expect(verdict).to_be_visible()
        spec(f"{text}\ninvariant added {{ true }}")
        expect(page.locator("#results")).to_contain_text("added")
        expect(verdict).to_be_visible()
        page.click("text=Back to the path")
        press(page, "", "3 of 3")

        press(page, "1", "4 of 4")
        page.click("text=All results")
        page.click("text=Back to the path")
        page.click("#undo")
        press(page, "", "3 of 3")
        press(page, "1", "4 of 4")
        page.go_back()
        press(page, "", "3 of 3")
        press(page, "u", "2 of 2")

        page.click("#expression")
        press(page, "Escape u", "1 of 1")
        page.goto("about:blank")


def test_no_step_is_both_enabled_and_disabled(page):
    def take(title, step):
        page.click("#show-enabled")
        page.locator("#choice-list button", has_text=title).first.click()
        press(page, "", f"{step} of {step}")
        page.click("#show-disabled")
        # The list of the last step stays on the page until the server has answered.
        expect(page.locator("#show-disabled")).to_have_attribute("aria-pressed", "true")

    def find_rows(text):
        return page.locator("#choice-list .item", has_text=text)

    with run_explorer(ROOT / "models" / "guide" / "quorum_reads.dsm") as url:
        page.goto(url)
        take("Replica.1 write", 1)
        expect(find_rows("Replica.1 complete the quorum of Ack")).to_contain_text("2 more messages")
        expect(find_rows("on Ack")).to_have_count(0)
        take("Replica.3 read", 2)
        take("Replica.2 on Read", 3)
        expect(find_rows("Replica.2 on Read")).to_contain_text("needs a matching message")
        take("partition", 4)
        expect(find_rows("partition")).to_contain_text("needs a fault left in the budget")
        page.goto("about:blank")


def test_the_server_answers_only_its_own_page():
    with run_explorer(COMMIT) as url:
        address = urlsplit(url)
        origin = f"http://{address.netloc}"
        body = json.dumps({"model": "", "path": [], "text": ""})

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
