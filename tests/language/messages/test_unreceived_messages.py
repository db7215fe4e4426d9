"""A message whose receiver has no code for it fails a check, as dead code does."""

import pytest

import dsmc

SHOP = """
message Charge
role Shop { on start { SEND } }
role Bank { var charges: 0..2 = 0; RECEIVE }
role Log { on start { send Charge to self }; on Charge { skip } }
invariant charged_once { Bank.charges <= 1 }
"""


def list_advice(*paths):
    jobs = [job for path in paths for job in dsmc.load(path)]
    reports = dsmc.check_strictly(jobs)
    return [unmet.accepted_by for report in reports for unmet in report.unmet_expectations]


def write_shop(send="send Charge to Bank", receive="var idle: bool"):
    return SHOP.replace("SEND", send).replace("RECEIVE", receive)


@pytest.mark.parametrize(
    "send",
    [
        "send Charge to Bank",
        "broadcast Charge to Bank",
        "send Charge to Bank; send Charge to Bank",
        "for b in Bank { send Charge to b }",
    ],
)
def test_the_handler_of_another_role_does_not_count(spec, send):
    assert list_advice(spec(write_shop(send))) == ["expect Bank.Charge unused"]


@pytest.mark.parametrize(
    "receive",
    [
        "on Charge { charges += 1 }",
        "on 1 of Charge { charges += 1 }",
        "process p { receive { Charge { charges += 1 } } }",
        "proc wait() { receive { Charge { charges += 1 } } }; process p { wait() }",
    ],
)
def test_each_way_to_receive_counts(spec, receive):
    assert list_advice(spec(write_shop(receive=receive))) == []


def test_a_model_can_accept_it(spec):
    assert list_advice(spec(write_shop() + "model m { expect Bank.Charge unused }")) == []


def test_the_accepting_line_is_an_error_once_the_message_is_sent_elsewhere(spec):
    text = write_shop("send Charge to Log") + "model m { expect Bank.Charge unused }"
    with pytest.raises(dsmc.SpecError, match=r"Bank\.Charge"):
        list_advice(spec(text))


def test_a_half_written_design_gets_a_note(spec):
    (job,) = dsmc.load(spec(write_shop()))
    report = dsmc.check(job, dsmc.Options(fail_on_caveats=False))
    assert not report.unmet_expectations
    assert "never received: Bank.Charge" in str(report)


def test_one_model_that_receives_the_reply_of_a_part_is_enough(spec):
    server = "message Ask\nmessage Answer\nrole Server { on Ask { reply Answer } }"
    spec(server, "server.dsm")
    client = (
        'import "server.dsm"\nrole Client { on start { send Ask to Server }; MORE }\nmodel m {}'
    )
    deaf = spec(client.replace("MORE", "var idle: bool"), "deaf.dsm")
    listening = spec(client.replace("MORE", "on Answer { skip }"), "listening.dsm")
    assert list_advice(deaf) == ["expect Client.Answer unused"]
    assert list_advice(deaf, listening) == []
