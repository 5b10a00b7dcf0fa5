//! Gives the lessons of the checkouts that a call works in from a folder above them.
//!
//! The step is still recorded in the conversation of that folder, so nothing is learned for these projects' teams.

use folklore_fixes::tags::Tags;

use super::{Conversations, Draft};
use crate::{
    advisor::{Advisor, Briefing, Call, Occasion},
    conversations::event::{CheckoutBelow, Origin},
};

impl Conversations {
    /// `advisor` begins with the audience of the conversation's own project.
    pub(super) fn answer_checkouts(&self, draft: &mut Draft<'_>, advisor: &mut Advisor<'_>, call: Option<Call<'_>>) {
        let Draft { session, event, .. } = *draft;
        let own_bank = advisor.audience.bank;
        for CheckoutBelow { project, aliases, files } in event.checkouts.iter().cloned() {
            let mut origin = Origin { project, aliases, visit: None, ..event.origin.clone() };
            advisor.audience.bank = match self.route_to_team(&mut origin) {
                Some(_) => self.chosen_bank(&origin).ok().flatten().map(|bank| bank.id),
                None => own_bank,
            };
            advisor.audience.projects = origin.projects();
            let is_briefed = self.has_lessons_of(draft, &advisor.audience.projects);
            let briefing = if is_briefed { None } else { Some((Briefing::Project, session.task.as_str())) };
            self.consult(draft, advisor, &Occasion { briefing, prompt: None, call, files: Some(&|| files.clone()) });
        }
    }

    /// Whether the agent's context has a lesson of the project with these tags, and so has had its briefing.
    fn has_lessons_of(&self, draft: &Draft<'_>, projects: &[String]) -> bool {
        let offers = draft.session.context(draft.event.subagent.as_deref()).offers.values();
        let given = offers.filter(|offer| offer.was_injected() && !offer.compacted);
        given.filter_map(|offer| self.lesson(&offer.lesson)).any(|it| projects.iter().any(|tag| it.tags.has(tag)))
    }
}
