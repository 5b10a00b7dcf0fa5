//! Gives the lessons of the checkouts that a call works in from a folder above them.
//!
//! The step is still recorded in the conversation of that folder, so nothing is learned for these projects' teams.

use folklore_fixes::tags::Tags;

use super::{Conversations, Draft};
use crate::{
    conversations::event::{CheckoutBelow, Origin},
    learning::episodes::trial::ToolCall,
    recall::Audience,
};

impl Conversations {
    /// `audience` is that of the conversation's own project.
    pub(super) fn answer_checkouts(&self, draft: &mut Draft<'_>, audience: &Audience<'_>, call: Option<&ToolCall<'_>>) {
        for checkout in &draft.event.checkouts {
            let mut audience = self.audience_in(checkout, &draft.event.origin, audience);
            draft.mark_offers(&mut audience);
            let is_first_call = !self.has_lessons_of(draft, &audience.projects);
            if let Some(call) = call {
                self.answer_call(draft, audience.clone(), call);
                draft.mark_offers(&mut audience);
            }
            if is_first_call {
                let selector = self.episodes.selector(audience.clone());
                let mut briefing = selector.for_task(&draft.session.task);
                // The conversation's own briefing had the lessons for all projects.
                briefing.injected.retain(|it| it.lesson.tags.has_project());
                self.give_unless_own(draft, briefing, None);
            }
            self.answer_paths(draft, audience.clone(), Some(&checkout.files));
            self.answer_activity(draft, audience, call);
        }
    }

    /// The audience that a conversation in the checkout would be.
    fn audience_in<'a>(&self, checkout: &CheckoutBelow, above: &Origin, audience: &Audience<'a>) -> Audience<'a> {
        let CheckoutBelow { project, aliases, .. } = checkout.clone();
        let mut origin = Origin { project, aliases, visit: None, ..above.clone() };
        let bank = match self.route_to_team(&mut origin) {
            Some(_) => self.chosen_bank(&origin).ok().flatten().map(|bank| bank.id),
            None => audience.bank,
        };
        Audience { bank, projects: origin.projects(), ..audience.clone() }
    }

    /// Whether the agent's context has a lesson of the project with these tags, and so has had its briefing.
    fn has_lessons_of(&self, draft: &Draft<'_>, projects: &[String]) -> bool {
        let offers = draft.session.context(draft.event.subagent.as_deref()).offers.values();
        let given = offers.filter(|offer| offer.was_injected() && !offer.compacted);
        given.filter_map(|offer| self.lesson(&offer.lesson)).any(|it| projects.iter().any(|tag| it.tags.has(tag)))
    }
}
