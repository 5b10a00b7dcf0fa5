//! Read-only views of a conversation, for `folklore why`.

use folklore_api::Reason;
use folklore_store::run::Step;

use super::{AgentContext, Session};

impl Session {
    /// The main agent's context, then each subagent's with its id.
    pub fn contexts(&self) -> impl Iterator<Item = (Option<&str>, &AgentContext)> {
        let subagents = self.subagents.iter().map(|(id, context)| (Some(id.as_str()), context));
        std::iter::once((None, &self.main)).chain(subagents)
    }

    /// The recent steps, each with its number and its subagent.
    pub fn numbered_steps(&self) -> impl Iterator<Item = (u32, Option<&str>, &Step)> {
        let first = self.steps.saturating_sub(self.window.len() as u32) + 1;
        (first..=u32::MAX).zip(&self.window).map(|(n, it)| (n, it.subagent.as_deref(), &it.step))
    }

    /// The step of the request about an episode, and whether a reply carried that request.
    pub fn request_about(&self, episode: &str) -> Option<(u32, bool)> {
        let pending = self.contexts().filter_map(|(_, context)| context.request.as_ref());
        let request = self.earlier_requests.iter().chain(pending).find(|request| request.note.contains(episode))?;
        Some((request.step, request.delivered_by.as_ref().is_some_and(|event| !self.is_reply_lost(event))))
    }

    /// Why an error led to no request when it was last overcome.
    pub fn decision(&self, error: &str) -> Option<Reason> {
        self.unasked.iter().rfind(|(id, _)| id == error).map(|(_, reason)| *reason)
    }

    pub fn lost_reply_count(&self) -> usize {
        self.lost_replies.len()
    }
}
