//! Tells which calls after a failed login may give a credential under a name that does not say so.

use folklore_fixes::{ToolKind, failure};
use folklore_store::run::Step;

use crate::sanitize::{
    calls::{service_call, urls},
    names::{is_about_login, mentions_credential},
    words::segments,
};

/// A run's latest error, if that is about a credential.
pub(super) struct FailedLogin<'s> {
    target: Option<Target<'s>>,
    /// A later call to the same target has succeeded.
    is_repaired: bool,
}

/// Where a call of an application's tool goes.
#[derive(PartialEq)]
struct Target<'s> {
    tool: &'s str,
    host: Option<&'s str>,
}

impl<'s> Target<'s> {
    fn of(action: &'s str) -> Option<Self> {
        let (tool, _) = service_call(action)?;
        Some(Self { tool, host: urls(action).next().map(|url| url.host) })
    }
}

impl<'s> FailedLogin<'s> {
    /// The state after one more `call`.
    pub fn after(earlier: Option<Self>, call: &'s Step) -> Option<Self> {
        let target = Target::of(&call.action);
        match failure(&call.action, &call.observation) {
            Some(error) if mentions_credential(error.line()) => Some(Self { target, is_repaired: false }),
            Some(_) => None,
            None => earlier.map(|it| Self { is_repaired: it.is_repaired || it.target == target, ..it }),
        }
    }

    /// Any shell command may. A tool's call does not if it goes to another host, or only looks something else up.
    pub fn may_be_answered_by(&self, action: &str) -> bool {
        let Some(target) = Target::of(action) else { return true };
        let mut path_words = urls(action).flat_map(|url| segments(url.path));
        if is_about_login(target.tool) || path_words.any(is_about_login) {
            return true;
        }
        let only_reads = matches!(ToolKind::of_tool(target.tool), ToolKind::Read | ToolKind::Search);
        match &self.target {
            Some(failed) if *failed == target => !self.is_repaired || target.host.is_none() && !only_reads,
            Some(Target { host: Some(failed), .. }) if target.host.is_some_and(|host| host != *failed) => false,
            _ => !only_reads,
        }
    }
}
