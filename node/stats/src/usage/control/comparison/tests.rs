use folklore_api::RunCost;
use folklore_formats::usage::TokenUsage;

use super::{super::estimate::tests::Random, *};

fn compare(rows: &[Row], share: f64, older: usize) -> ControlComparison {
    super::compare(&samples(rows, 0.0), share, older, RISK)
}

fn samples(rows: &[Row], writer_tokens: f64) -> Vec<Sample<'_>> {
    let writer = Charge::of(&TokenUsage::reported(writer_tokens as u64, 0, 0).into(), &Prices::default());
    rows.iter().map(|row| Sample::of(row, writer, &Prices::default())).collect()
}

/// `count` ended conversations, whose repeated errors and steps cycle through `values`.
fn rows(count: usize, share_ppm: u32, withheld: bool, values: &[(u32, u32)]) -> Vec<Row> {
    let row = |&(repeated_errors, steps): &(u32, u32)| {
        let counts =
            ConversationCounts { share_ppm, withheld, repeated_errors, steps, ..ConversationCounts::default() };
        Row { bank: String::new(), began_ms: 0, ended: true, counts, agent: None, costs: BTreeMap::new() }
    };
    values.iter().cycle().take(count).map(row).collect()
}

fn halves(count: usize, with: &[(u32, u32)], without: &[(u32, u32)]) -> ControlComparison {
    compare(&[rows(count, 500_000, false, with), rows(count, 500_000, true, without)].concat(), 0.5, 0)
}

#[test]
fn the_summary_says_what_was_found_or_how_much_is_missing() {
    let (few, many, slow) = ([(0, 10), (1, 20)], [(1, 20), (3, 40)], [(0, 50), (1, 70)]);
    for (comparison, expected) in [
        (compare(&[], 0.2, 0), "Too little data to compare: keep going for about 150 more conversations"),
        (halves(29, &few, &many), "about 2 more conversations, until each group has 30"),
        (
            halves(30, &few, &many),
            "not known yet: on average, a conversation with lessons had 1.50 fewer repeated errors and 15.0",
        ),
        (halves(30, &many, &few), "appear to hurt"),
        (halves(30, &slow, &many), "1.50 fewer repeated errors, but 30.0 more steps"),
        (halves(30, &few, &few), "No clear difference yet: keep going for about 290 more conversations"),
        (halves(200, &few, &few), "enough data to reveal a change of a third in repeated errors"),
        (halves(30, &[(0, 5)], &[(0, 5)]), "a third in steps"),
        (halves(30, &[(0, 0)], &[(0, 0)]), "no conversation has called a tool"),
        (compare(&rows(99, 1_000_000, true, &few), 1.0, 0), "above 0 and below 1"),
    ] {
        assert!(comparison.summary.contains(expected), "{}", comparison.summary);
    }
}

#[test]
fn graded_runs_without_tools_are_judged_by_their_failures() {
    let mut rows = [rows(40, 500_000, false, &[(0, 0)]), rows(40, 500_000, true, &[(0, 0)])].concat();
    for (number, row) in rows.iter_mut().enumerate() {
        row.counts.succeeded = Some(number % 4 > 0);
    }
    let summary = compare(&rows, 0.5, 0).summary;
    assert!(summary.ends_with("more conversations, to reveal a change of a third in failed runs."), "{summary}");
}

#[test]
fn harder_work_under_a_larger_share_is_no_effect() {
    let (easy, hard) = ([(0, 5), (1, 15)], [(3, 50), (5, 90)]);
    let early = [rows(180, 100_000, false, &easy), rows(20, 100_000, true, &easy)];
    let late = [rows(100, 500_000, false, &hard), rows(100, 500_000, true, &hard)];
    let comparison = compare(&[early.concat(), late.concat()].concat(), 0.5, 0);
    assert_eq!(comparison.verdict, ControlVerdict::NoDifference);
    assert_eq!(comparison.steps.difference.unwrap().estimate, 0.0);
}

fn set_cost(row: &mut Row, turns: u32, duration_ms: u64, tokens: u64) {
    let cost = RunCost { turns, duration_ms, tokens: TokenUsage::reported(tokens, 0, 0).into(), ..RunCost::default() };
    row.costs = BTreeMap::from([(String::new(), cost)]);
}

/// 100 conversations in each group. Those with lessons take `turns` instead of 10, and `tokens` instead of 10,000 on
/// average.
fn costing(turns: u32, tokens: u64) -> Vec<Row> {
    let mut rows = [rows(100, 500_000, false, &[(0, 1)]), rows(100, 500_000, true, &[(0, 1)])].concat();
    for (number, row) in rows.iter_mut().enumerate() {
        let (turns, tokens) = if row.counts.withheld { (10, 10_000) } else { (turns, tokens) };
        set_cost(row, turns, 1_000, if number % 2 == 0 { tokens - 3_000 } else { tokens + 3_000 });
    }
    rows
}

#[test]
fn memory_is_said_to_help_only_if_its_net_tokens_have_not_risen() {
    use ControlVerdict::{Helps, Hurts, Mixed, NoDifference};
    use TokenVerdict::{CostsMore, Saves, Unclear};
    for (turns, tokens, writer, expected, words) in [
        (
            7,
            10_550,
            3_000.0,
            (Mixed, CostsMore),
            "3550 more tokens (+35.5%, counting the learning model's), but 3.0 fewer turns",
        ),
        (7, 10_550, 0.0, (Mixed, Unclear), "Memory may cost more tokens than it saves"),
        (7, 7_000, 5_000.0, (Mixed, CostsMore), "Memory costs more tokens than it saves"),
        (10, 13_000, 0.0, (Hurts, CostsMore), "Memory costs more than it saves"),
        (10, 10_000, 3_000.0, (Hurts, CostsMore), "The learning model's tokens are most of that"),
        (
            7,
            7_000,
            500.0,
            (Helps, Saves),
            "appear to help: on average, a conversation with lessons had 2500 fewer tokens",
        ),
        (7, 9_900, 0.0, (Helps, Unclear), "appear to help"),
        (10, 10_000, 0.0, (NoDifference, Unclear), "a third in tokens"),
    ] {
        let comparison = super::compare(&samples(&costing(turns, tokens), writer), 0.5, 0, RISK);
        let summary = &comparison.summary;
        assert_eq!((comparison.verdict, comparison.cost.unwrap().verdict), expected, "{summary}");
        assert!(summary.contains(words), "{summary}");
    }
}

fn experiment(share: f64) -> Experiment {
    Experiment { rows: Vec::new(), share, older: 0, dropped_before_ms: 0 }
}

#[test]
fn an_agent_that_pays_for_memory_is_named_although_the_others_gain() {
    let (gaining, paying) = (costing(5, 4_000), costing(10, 12_000));
    let (gaining, paying) = (samples(&gaining, 0.0), samples(&paying, 0.0));
    let all = [&gaining[..], &paying].concat();
    let (overall, agents) = experiment(0.5).compare(&all, &[("clerk", &gaining), ("router", &paying), ("idle", &[])]);
    let verdicts: Vec<_> = agents.iter().map(|it| it.as_ref().map(|it| it.verdict)).collect();
    assert_eq!(verdicts, [Some(ControlVerdict::Helps), Some(ControlVerdict::Hurts), None]);
    assert!(overall.summary.ends_with("Memory costs more tokens than it saves for router."), "{}", overall.summary);
}

#[test]
fn an_agent_that_saves_is_named_first_if_all_together_show_nothing() {
    let saving = costing(10, 7_000);
    let mut large = costing(10, 10_000);
    large.iter_mut().step_by(4).for_each(|row| set_cost(row, 10, 1_000, 900_000));
    let (saving, large) = (samples(&saving, 0.0), samples(&large, 0.0));
    let all = [&saving[..], &large].concat();
    let (overall, _) = experiment(0.5).compare(&all, &[("clerk", &saving), ("analyst", &large)]);
    assert!(overall.summary.starts_with("Memory saves tokens for clerk. All agents together"), "{}", overall.summary);
}

/// A conversation whose tokens grow with the square of its log-normal turns. One in fifty loops ten times as long, and
/// its time has a Pareto tail without a variance. Lessons multiply its tokens by `effect`.
fn simulated(random: &mut Random, share: f64, scale: f64, effect: f64) -> Row {
    let withheld = random.uniform() < share;
    let looping = if random.uniform() < 0.02 { 10.0 } else { 1.0 };
    let turns = (scale * looping * (1.5 + 0.7 * random.normal()).exp()).ceil();
    let tokens = (2_000.0 * turns + 150.0 * turns * turns) * (0.5 * random.normal()).exp();
    let duration_ms = 800.0 * turns / (1.0 - random.uniform()).powf(1.0 / 1.5);
    let counts = (random.value(Family::Poisson, 1.0) as u32, (turns * 2.0 * random.uniform()) as u32);
    let mut row = rows(1, (share * 1e6) as u32, withheld, &[counts]).remove(0);
    row.counts.succeeded = Some(random.uniform() < 0.8);
    set_cost(&mut row, turns as u32, duration_ms as u64, (tokens * if withheld { 1.0 } else { effect }) as u64);
    row
}

/// The share of reports in which any verdict, for all agents or for one, claims a difference.
fn rate_of_claims(agents: &[usize], share: f64, effect: f64, reports: u32) -> f64 {
    let mut random = Random(7);
    let mut claims = 0;
    for _ in 0..reports {
        let mut rows = Vec::new();
        for (number, conversations) in agents.iter().enumerate() {
            let scale = 1.0 + number as f64;
            rows.push(Vec::from_iter((0..*conversations).map(|_| simulated(&mut random, share, scale, effect))));
        }
        let by_agent: Vec<_> = rows.iter().map(|rows| samples(rows, 0.0)).collect();
        let named: Vec<_> = by_agent.iter().map(|samples| ("agent", &samples[..])).collect();
        let (overall, each) = experiment(share).compare(&by_agent.concat(), &named);
        let is_claim = |it: &ControlComparison| {
            !matches!(it.verdict, ControlVerdict::TooLittleData | ControlVerdict::NoDifference)
        };
        claims += u32::from(each.iter().flatten().chain([&overall]).any(is_claim));
    }
    let rate = f64::from(claims) / f64::from(reports);
    println!("agents of {agents:?} conversations, share {share}, tokens times {effect}: {rate}");
    rate
}

#[test]
fn without_an_effect_at_most_one_report_in_twenty_claims_one() {
    let designs: [(&[usize], f64); 5] =
        [(&[80], 0.5), (&[400], 0.1), (&[600], 0.5), (&[400, 200, 200], 0.2), (&[80; 8], 0.5)];
    for (agents, share) in designs {
        assert!(rate_of_claims(agents, share, 1.0, 1_000) <= RISK, "{agents:?} at {share}");
    }
}

#[test]
fn a_real_effect_is_found_despite_heavy_tails() {
    assert!(rate_of_claims(&[4_000], 0.5, 3.0, 50) >= 0.8);
}
