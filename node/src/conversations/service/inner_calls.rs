//! Makes events of the calls that a script has made, and redacts them like those that a client sends.

use folklore_formats::page::{Page, typed_passwords};
use folklore_store::run::Step;

use super::routing::Routing;
use crate::{
    conversations::event::{Event, Kind},
    learning::run_log::session::Session,
    privacy::sanitize::mark_passwords,
    scripts::account::script_id_in,
};

fn script_result(event: &Event) -> Option<&str> {
    let Kind::Tool { observation, .. } = &event.kind else { return None };
    if event.inherited || script_id_in(observation).is_none() { None } else { Some(observation) }
}

/// Counts the uses of routines behind `event`, if it has a script's result.
pub(super) fn count_routines(routing: &Routing, session: &Session, event: &Event) {
    if let Some(result) = script_result(event) {
        routing.ingest.results().count_script(&routing.run_key(session), &routing.bank_of(&event.origin), result);
    }
}

/// The calls behind `event`, if it has a script's result. They can be taken only once.
///
/// The event's own `step` loses the passwords that those calls have typed, because its code or its account may have them.
pub(super) fn take(routing: &Routing, event: &Event, step: &mut Step) -> Vec<Event> {
    let Some(observation) = script_result(event) else { return Vec::new() };
    let ingest = &routing.ingest;
    let steps = ingest.library().scripts.take_steps(observation, ingest.store(), &routing.bank_of(&event.origin));
    let mut events = Vec::new();
    let mut page: Option<Page> = None;
    for Step { mut action, observation, .. } in steps {
        // Only an element's name shows that the text typed into it is a password.
        if let Some(page) = &page {
            action = page.named(&action);
        }
        mark_passwords(&typed_passwords(&action), &mut step.action, &mut step.observation);
        if let Some((next, _)) = Page::find(&observation) {
            page = Some(next);
        }
        let mut inner = Event::new(event.id.clone(), event.origin.clone(), Kind::Tool { action, observation });
        inner.subagent.clone_from(&event.subagent);
        inner.is_inner = true;
        routing.prepare_for_examples(&mut inner);
        inner.redact();
        events.push(inner);
    }
    events
}
