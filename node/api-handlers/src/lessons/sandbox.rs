//! Gets a change out of a sandbox, or into its lesson files, before the command answers. A commit may follow at once.

use std::sync::Arc;

use folklore_api::{ApiResult, SupersedeResponse};
use folklore_protocol::LessonId;
use folklore_sharing::MailboxLink;

use super::Lessons;

impl Lessons {
    /// A sandbox may vanish at any time, so its lesson must be on its way before the author hears of success.
    pub(super) fn send_to_team(&self, response: &mut SupersedeResponse) -> ApiResult<()> {
        let link = response.bank.as_ref().and_then(|id| self.mailboxes.of_bank(&id.parse().ok()?));
        let Some(lesson) = response.stored_id() else { return Ok(()) };
        let warning = match link {
            Some(link) if link.settings.ci => {
                response.file = link.deliver(&lesson)?.map(|file| file.display().to_string());
                // The new lesson may have been delivered before, and the replaced one's file must still go.
                return if response.superseded.is_some() { link.update_files() } else { Ok(()) };
            }
            Some(link) if response.taught.new && link.report().following.is_some() => {
                "this machine only follows its team, which gets the lesson once this machine may push"
            }
            None if !response.personal && self.mailboxes.all().iter().any(|link| link.settings.ci) => {
                "this bank is not the team's, so the lesson is not pushed and may be lost with this sandbox"
            }
            _ => return Ok(()),
        };
        response.warning.get_or_insert_with(|| warning.to_owned());
        Ok(())
    }

    /// Call this after lessons were withdrawn or replaced. Fails if an outdated file may remain.
    pub fn update_lesson_files(&self) -> ApiResult<()> {
        self.sandbox_links().try_for_each(|link| link.deliver_changes())
    }

    /// Returns a warning for each place where the text of the `erased` lessons may remain.
    pub(super) fn erase_lesson_files(&self, erased: &[LessonId]) -> Vec<String> {
        let mut left = Vec::new();
        for link in self.sandbox_links() {
            left.extend(link.erase_files(erased).unwrap_or_else(|error| vec![error.message]));
        }
        left.extend(self.update_lesson_files().err().map(|error| error.message));
        left.dedup();
        left
    }

    fn sandbox_links(&self) -> impl Iterator<Item = Arc<MailboxLink>> {
        self.mailboxes.all().into_iter().filter(|link| link.settings.ci)
    }
}
