//! What commands do about the checkout that they run in, whose remote or team file may have changed.

use folklore_config::Drift;
use folklore_workspace::ProjectHistory;

use super::current_project;
use crate::cli::Context;

/// Notes the name of the checkout in the current directory.
pub(in crate::cli) fn observe_checkout(context: &mut Context) {
    if let (Ok(None), Ok(home), Some(project)) = (context.remote(), context.data(), current_project())
        && let Some(notice) = ProjectHistory::new(&home).observe(&project)
    {
        context.out.note(&format!("folklore: {notice}"));
    }
}

pub(in crate::cli) fn drift(context: &Context) -> Option<Drift> {
    let home = context.data().ok().filter(|_| matches!(context.remote(), Ok(None)))?;
    Drift::of(&home, &current_project().filter(|project| !project.opted_out)?)
}

pub(in crate::cli) fn warn_of_drift(context: &mut Context) {
    if let Some(drift) = drift(context) {
        context.out.note(&format!("folklore: warning: {drift}"));
    }
}
