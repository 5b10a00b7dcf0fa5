use super::*;

fn turn(began_ms: u64, tokens: TokenUsage) -> ModelTurn {
    ModelTurn { after_step: 0, began: TimeMs(began_ms), duration_ms: Some(100), tokens: tokens.into() }
}

fn step(n: u32, written_bytes: usize, read_bytes: usize) -> MeteredStep<'static> {
    MeteredStep { subagent: None, n, at: TimeMs(u64::from(n) * 1_000), written_bytes, read_bytes, is_parallel: false }
}

#[test]
fn reported_turns_replace_inferred_ones_and_a_late_report_replaces_its_estimate() {
    let mut meter = CostMeter::default();
    assert_eq!(meter.cost(), None);
    meter.add_step(&step(0, 0, 400));
    meter.add_turn(1, turn(5_000, TokenUsage::estimate(4_000, 40)));
    meter.add_turn(1, turn(5_000, TokenUsage::reported(900, 0, 12)));
    meter.add_step(&step(1, 40, 400));
    meter.add_turn(2, turn(7_000, TokenUsage::reported(1_000, 896, 8)));
    let tokens = TokenUsage::reported(1_900, 896, 20).into();
    assert_eq!(
        meter.cost(),
        Some(RunCost { turns: 2, tool_calls: 0, duration_ms: 2_100, tokens, ..RunCost::default() })
    );
}

#[test]
fn each_inferred_turn_reads_the_text_so_far_with_the_lessons() {
    let mut meter = CostMeter::default();
    meter.add_step(&step(0, 0, 400));
    meter.add_text(None, 200);
    meter.add_step(&step(1, 40, 360));
    meter.add_step(&MeteredStep { is_parallel: true, ..step(2, 40, 360) });
    meter.clear_context(None);
    meter.add_step(&step(3, 40, 360));
    let tokens: Vec<_> =
        meter.turns().iter().map(|it| (it.tokens.sum.input_tokens, it.tokens.sum.output_tokens)).collect();
    assert_eq!(tokens, [(150, 20), (350, 10), (100, 0)]);
    assert!(meter.cost().unwrap().tokens.sum.estimated);
}

#[test]
fn a_long_run_keeps_its_totals_and_only_its_latest_turns() {
    let mut meter = CostMeter::default();
    for id in 0..1_000 {
        meter.add_turn(id, turn(id * 1_000, TokenUsage::reported(10, 4, 1)));
        meter.add_error(vec![format!("cause-{id}")]);
    }
    let tokens = TokenUsage::reported(10_000, 4_000, 1_000).into();
    assert_eq!(
        meter.cost(),
        Some(RunCost { turns: 1_000, tool_calls: 0, duration_ms: 999_100, tokens, errors: 1_000, unanswered: false })
    );
    assert_eq!(meter.turns().len(), MAX_TURNS);
    assert_eq!(meter.error_causes().len(), MAX_ERROR_CAUSES);
}
