"""The explorer in headless Chromium: its paths, its choices, and what a reload or a restart keeps."""

import re
from contextlib import contextmanager
from urllib.parse import urlsplit

import pytest

from tests.support.common import ROOT
from tests.support.pages import launch_browser, run_explorer

expect = pytest.importorskip("playwright.sync_api").expect
expect.set_options(timeout=60_000)

PAYMENT = """message Pay(cents: 1..1_000_000)
role Client {
  var paid: bool = false
  action pay when not paid { pick cents in 1..1_000_000; paid := true; send Pay(cents) to Bank.1 }
}
role Bank {
  var balance: 0..2_000_000 = 0
  var fee: 0..2_000_000 = 0
  on Pay(cents) {
    balance := cents
    if cents == 777_123 { fee := cents + 1 } else { fee := cents div 100 }
  }
}
invariant fee_small { Bank.1.fee <= Bank.1.balance }
"""
STARTS = """var leader: 1..3 = 1
var armed: bool = false
var n: 0..3 = 0
init { pick l in 2..3; pick a in bool; leader := l; armed := a }
action inc when n < 3 and armed { n += 1 }
invariant ok { not (leader == 3 and n == 2) }
"""


@pytest.fixture(scope="module")
def browser():
    with launch_browser() as browser:
        yield browser


@pytest.fixture
def page(browser):
    errors = []
    with browser.new_page(viewport={"width": 1280, "height": 800}) as page:
        page.on("pageerror", lambda error: errors.append(error.message))
        yield page
    assert errors == []


@pytest.fixture
def explore(page, spec):
    @contextmanager
    def run(text):
        with run_explorer(spec(text)) as url:
            page.goto(url)
            yield
            expect(page.locator("#errors")).to_be_hidden()
            page.goto("about:blank")

    return run


def expect_step(page, number):
    expect(page.locator("#position")).to_have_text(f"Step {number} of {number}")


def find_choices(page, text):
    return page.locator("#choice-list .item", has_text=text)


def take(page, text, number):
    """Take the first step with a text, and wait until the choices after it are listed."""
    choice = find_choices(page, text).first.element_handle()
    choice.click()
    expect_step(page, number)
    page.wait_for_function("choice => !choice.isConnected", arg=choice)


def watch(page, text):
    page.fill("#expression", text)
    page.press("#expression", "Enter")
    page.locator("#expression").blur()
    return page.locator("#watches .item", has_text=text).locator("b")


def test_a_counterexample_with_a_wide_choice_opens_at_its_violation(page, explore):
    with explore(PAYMENT):
        page.click("#tabs a.violated")
        expect_step(page, 2)
        expect(watch(page, "fee_small")).to_have_text("false")
        expect(page.locator("#violations")).to_contain_text("fee_small is violated here")
        expect(page.locator("#notice")).to_be_hidden()
        page.keyboard.press("Home")
        expect(find_choices(page, "next in this path")).to_contain_text("777123")


def test_a_range_error_hides_no_other_step(page, explore):
    text = """role A[2] { var n: 0..2 = 0; action bump { n += 1 } }
        var sold: 0..9 = 0
        action sell(k in 1..3) { sold := 3 div (k - 1) }"""
    with explore(text):
        expect(find_choices(page, "sell")).to_contain_text(["error", "0 → 3", "0 → 1"])
        take(page, "A.1 bump", 1)
        take(page, "A.1 bump", 2)
        expect(find_choices(page, "bump")).to_contain_text(["error", "n: 0 → 1"])
        expect(page.locator("#show-disabled")).to_have_text("Disabled (0)")
        take(page, "A.2 bump", 3)


def test_a_save_never_swaps_the_branch_of_a_step(page, explore, spec):
    text = (ROOT / "specs" / "forgetful_commit.dsm").read_text("utf-8")
    with explore(text):
        take(page, "working → aborted", 1)
        spec(text.replace("; send Vote(false) to c", ""))
        expect(page.locator("#notice")).to_contain_text("Step 1 of this path no longer matches")
        expect_step(page, 0)
        spec(text)
        expect(page.locator("#position")).to_have_text("Step 0 of 1")
        page.keyboard.press("End")
        expect(page.locator("#step")).to_contain_text("aborted")
        expect(page.locator("#notice")).to_be_hidden()


def test_a_save_never_moves_the_initial_state(page, explore, spec):
    with explore(STARTS):
        leader = watch(page, "leader")
        page.fill("#start", "3")
        page.press("#start", "Enter")
        expect(leader).to_have_text("3")
        spec(STARTS.replace("l in 2..3", "l in 1..3"))
        expect(page.locator("#start")).to_have_value("5")
        expect(leader).to_have_text("3")
        spec(STARTS.replace("l in 2..3", "l in 1..2"))
        expect(page.locator("#notice")).to_contain_text("initial state of this path no longer")


def test_a_restart_on_the_same_port_is_told_from_a_stop(page, spec):
    with run_explorer(spec(STARTS)) as url:
        page.goto(url)
        expect_step(page, 0)
    expect(page.locator("#errors")).to_contain_text("does not answer")
    with run_explorer(spec(STARTS), "--port", urlsplit(url).port):
        expect(page.locator("#errors")).to_contain_text("The address has changed")
        page.goto("about:blank")


def test_the_initial_state_can_be_changed_from_reloaded_results(page, explore):
    with explore(STARTS):
        page.click("text=All results")
        expect(page.locator("#results table")).to_be_visible()
        page.reload()
        page.fill("#start", "9")
        page.press("#start", "Enter")
        expect(page.locator("#notice")).to_contain_text("the numbers 1 to 4")
        page.fill("#start", "4")
        page.press("#start", "Enter")
        expect_step(page, 0)
        expect(watch(page, "(leader, armed)")).to_have_text("(3, true)")


def test_a_delayed_duplicate_is_shown_and_arrives_at_no_node(page, explore):
    text = """import "std/queue.dsm"
        use jobs: Queue<Worker, 1..2> { const TIMEOUTS = 0 }
        role Producer { var n: 0..1 = 0; action put when n < 1 { n += 1; jobs.publish(n) } }
        role Worker[2] { var done: bool = false; on jobs.deliver(_) { done := true } }
        faults { duplicate jobs at most 1 }"""
    with explore(text):
        take(page, "publish 1", 1)
        take(page, "take 1", 2)
        expect(find_choices(page, "duplicate 1")).to_contain_text(["waiting: 1", "copies: 1"])
        take(page, "delayed copies: 1", 3)
        expect(page.locator("dt:text('delayed copies') + dd mark")).to_have_text("1")
        expect(find_choices(page, "arrives")).to_have_count(1)
        expect(find_choices(page, "arrives").locator("b")).to_have_count(0)
        take(page, "arrives", 4)
        expect(page.locator("#step")).to_have_text("jobs: a duplicate of 1 arrives")


def test_a_wide_choice_takes_a_typed_value(page, explore, spec):
    text = f"{PAYMENT}var limit: 0..1_000_000_000 in 0..1_000_000_000\n"

    def find(form, value):
        page.fill(f"{form} input", value)
        page.press(f"{form} input", "Enter")

    with explore(text):
        limit = watch(page, "limit")
        find("#start-values", "4711")
        expect(limit).to_have_text("4711")
        find("#step-values", "0")
        expect(page.locator("#choice-list")).to_contain_text("not among the values of cents")
        find("#step-values", "400_000 + limit")
        expect(find_choices(page, "pay")).to_have_text([re.compile("404711")])
        take(page, "pay", 1)

        spec(f"{text}var added: bool = false\n")
        expect(page.locator("#state")).to_contain_text("added")
        expect(page.locator("#messages")).to_contain_text("404711")
        expect(limit).to_have_text("4711")


def test_a_reload_keeps_the_watches_and_undo_returns_from_a_counterexample(page, explore):
    with explore(STARTS):
        expect(page.locator("#start")).to_have_value("1")
        page.fill("#start", "2")
        page.press("#start", "Enter")
        take(page, "inc", 1)
        watched = watch(page, "(leader, n)")
        expect(watched).to_have_text("(2, 1)")
        page.click("#tabs a.violated")
        expect(watched).to_have_text("(3, 2)")
        page.reload()
        expect(watched).to_have_text("(3, 2)")
        page.click("#undo")
        expect(watched).to_have_text("(2, 1)")


def test_the_run_of_a_stricter_reading_is_exported_under_its_name(page, explore, run_dsmc, spec):
    text = """history k: commit<Shard>
        role Shard {
          var voted: bool = false
          fair action vote when not voted { voted := true; k.vote(true) }
        }
        guarantee atomicity(k)"""
    with explore(text):
        page.click("#tabs a.violated:has-text('no_blocking')")
        expect(page).to_have_title(re.compile("^no_blocking"))
        page.click("#export")
        expect(page.locator("#scenario pre")).to_contain_text("scenario no_blocking_regression")
        saved = spec(page.locator("#scenario pre").text_content(), "saved.dsm")
    tested = run_dsmc("test", saved)
    assert tested.exit_code == 1  # the spec still has its bug
    assert "no_blocking" in tested.output
