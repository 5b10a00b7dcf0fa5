use super::*;

const REFUND: &str = r#"refund {"invoice_id": "310"}"#;

fn imported(actions: &[&str]) -> Run {
    let step = |action: &&str| Step { action: (*action).into(), observation: "ok".into(), ..Step::default() };
    Run { source: "runs.jsonl".into(), steps: actions.iter().map(step).collect(), ..Run::default() }
}

fn recorded(actions: &[&str]) -> Run {
    Run { source: Run::recorded("job", true), ..imported(actions) }
}

#[test]
fn a_fleets_bank_protects_callers_on_every_route() {
    let gateway = Run { agent: GATEWAY_AGENT.into(), domain: CODING.into(), ..recorded(&[REFUND]) };
    for run in [gateway, recorded(&[REFUND]), recorded(&[]), imported(&[REFUND])] {
        let policy = RunPolicy::of(&run, BankUse::Fleet);
        assert!(policy.is_fleet_agent && policy.is_unattended && policy.may_serve_callers, "{run:?}");
        assert!(matches!(policy.caller, Caller::Program | Caller::Customer));
    }
    assert_eq!(RunPolicy::of(&recorded(&["refund 310"]), BankUse::Fleet).caller, Caller::Program);
}

#[test]
fn another_bank_exempts_only_data_sets_and_shell_work() {
    for (run, caller) in [
        (recorded(&[]), Caller::Unknown),
        (recorded(&[REFUND]), Caller::Program),
        (recorded(&[REFUND, "ls"]), Caller::Program),
        (recorded(&[REFUND, "respond: Which card?"]), Caller::Customer),
        (recorded(&["make", "make test", REFUND]), Caller::Team),
        (imported(&[REFUND]), Caller::Program),
        (imported(&["respond: Which card?"]), Caller::Customer),
        (imported(&["make", "make test", REFUND]), Caller::Team),
        (imported(&[]), Caller::Team),
    ] {
        assert_eq!(RunPolicy::of(&run, BankUse::General).caller, caller, "{run:?}");
    }
}

#[test]
fn a_conversation_and_its_run_have_one_policy_whatever_the_agents_name() {
    for bank in [BankUse::Fleet, BankUse::General] {
        let mut run = Run { agent: "desk".into(), domain: CODING.into(), ..recorded(&[REFUND, "respond: Done."]) };
        assert_eq!(RunPolicy::of(&run, bank), RunPolicy::of_conversation(Vec::new(), false, false));
        RunPolicy::mark_unattended(&mut run);
        assert_eq!(RunPolicy::of(&run, bank), RunPolicy::of_conversation(Vec::new(), false, true));
    }
}
