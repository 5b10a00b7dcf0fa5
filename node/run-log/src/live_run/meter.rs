//! What a run has cost, and the row that the statistics keep of it.

use folklore_api::{ModelTurn, TimeMs, script_id_in};
use folklore_formats::usage::UsageByModel;
use folklore_precedents::given_counts;
use folklore_protocol::{BankId, Outcome};
use folklore_stats::{EndedKind, EndedRun, LessonUses, Measured, Usage, is_tool_call};
use folklore_store::run::Step;
use folklore_workspace::project;

use super::LiveRun;
use crate::session::{LogEntry, Session, bank_steps::BankStep};

/// Bounds a row of the index.
const MAX_GIVEN_EXAMPLES: usize = 10;

/// A call of the model that a recorded run's agent reports.
pub struct ReportedCall {
    pub id: u64,
    /// The agent's number of the step before it.
    pub after_step: u32,
    pub received: TimeMs,
    /// Without it, the call began with that step's end.
    pub began: Option<TimeMs>,
    pub duration_ms: Option<u64>,
    pub tokens: UsageByModel,
}

impl LiveRun<'_> {
    /// Meters step `n` of a recorded run, once the bank has it. Idempotent.
    pub fn meter_step(&mut self, n: u32, at_ms: u64, step: &Step) {
        let in_bank = &self.session().in_bank;
        if n != in_bank.count() + 1 {
            return;
        }
        let script = script_id_in(&step.observation).and_then(|id| in_bank.script(id)).filter(|it| !it.has_step);
        let calls = std::iter::once(step).chain(script.into_iter().flat_map(|it| &it.calls));
        let is_answer = !step.is_call() && step.observation.is_empty();
        let metered = BankStep {
            n,
            at_ms,
            written_bytes: step.think.len() + step.action.len(),
            read_bytes: if is_answer { None } else { Some(step.observation.len()) },
            is_tool_call: is_tool_call(&step.action, &step.observation),
            script: script.map(|it| it.id.clone()),
            causes: calls.filter_map(|call| Usage::cause_of_step(&call.action, &call.observation)).collect(),
        };
        self.note(vec![LogEntry::BankStep(metered)]);
    }

    /// A call that is reported again replaces the first report.
    pub fn meter_call(&mut self, call: ReportedCall) {
        let ReportedCall { id, after_step, received, began, duration_ms, tokens } = call;
        let session = self.session();
        let (step_ms, after_step) = session.in_bank.place_of(after_step).unwrap_or((session.began_ms, after_step));
        let turn = ModelTurn { after_step, began: began.unwrap_or(TimeMs(step_ms)), duration_ms, tokens };
        let mut entries = vec![LogEntry::TracedTurn { id, turn }];
        if !session.meter.has_turn(id) {
            entries.push(LogEntry::Active { at_ms: received.0 });
        }
        self.note(entries);
    }
}

/// What a run has cost so far. `None` if nothing was measured.
pub fn measured(session: &Session) -> Option<Measured> {
    let meter = &session.meter;
    let mut cost = meter.cost()?;
    if session.is_recorded() {
        // Its turns leave out the last tool's time, and any time that was not reported.
        cost.duration_ms = cost.duration_ms.max(session.touched_ms.saturating_sub(session.began_ms));
    }
    Some(Measured { cost, turns: meter.turns(), error_causes: meter.error_causes().to_vec() })
}

/// The row of a run that ends now. A recorded run adds what only the bank knows.
pub fn row_of(session: &Session, id: String, bank: BankId) -> EndedRun {
    let mut row = EndedRun {
        kind: EndedKind::Conversation,
        id,
        at_ms: session.touched_ms,
        bank,
        project: project::main_name(&session.projects()),
        outcome: session.outcome.unwrap_or(Outcome::Unknown),
        score: None,
        digest: None,
        lessons: LessonUses::default(),
        given_examples: Vec::new(),
        given_precedents: Vec::new(),
        work: session.work.first().cloned(),
        cost: measured(session).map(|it| it.cost),
        error_causes: session.meter.error_causes().to_vec(),
        is_control: session.is_control(),
    };
    // A conversation's file outlasts its end.
    if session.is_recorded() {
        row.given_examples = session.given_examples().into_iter().take(MAX_GIVEN_EXAMPLES).collect();
        row.given_precedents = given_counts(&session.given_precedents());
    }
    row
}
