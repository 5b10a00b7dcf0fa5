//! `lessons/export` and `lessons/import`: a project's rules go out as files, and come back edited.
//!
//! The caller sends the whole folder, so the daemon remembers no export. [`matching`] finds the version that each file
//! stands for. From that, [`export`] says how the folder catches up with the bank, and [`plan`] how the bank does with
//! the folder.

mod export;
mod known_places;
mod matching;
mod place;
mod plan;
pub(crate) mod text;

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, TimeMs, short_id};
use folklore_protocol::LessonId;
use folklore_store::storage::bank::BankInfo;

use self::{matching::Rules, plan::Plan};
use super::Lessons;

const REMOVAL_REASON: &str = "Its file was deleted.";

impl Lessons {
    /// Previews a folder's changes, or makes those of a confirmed preview. `may_forget` is as for [`Self::remove`].
    pub fn import_folder(&self, folder: &api::RuleFolder, may_forget: ApiResult<()>) -> ApiResult<api::FolderImport> {
        // Neither a writer nor another import may change a rule between its check and its replacement.
        let _paused = folder.confirm.is_some().then(|| self.lesson_writer.pause());
        self.teacher.fallbacks().refresh();
        let bank = self.banks.resolve(folder.bank.as_deref())?;
        let rules = Rules::read(self, bank, folder.project.as_deref())?;
        let mut plan = Plan::of(&rules, folder, may_forget)?;
        let mut response = api::FolderImport {
            plan: plan.id(),
            applied: false,
            bank: (&rules.bank).into(),
            changes: plan.describe(),
            warnings: std::mem::take(&mut plan.warnings),
            undo_at: None,
        };
        let Some(confirmed) = folder.confirm.as_ref().filter(|_| !response.changes.is_empty()) else {
            return Ok(response);
        };
        if *confirmed != response.plan {
            let message = "the rules have changed since that preview, so nothing was imported: preview it again";
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        response.undo_at = Some(TimeMs(self.ingest.now_ms().saturating_sub(1)));
        let applied = self.teacher.in_one_revision(|teacher| {
            let lessons = Self { ingest: teacher.ingest().clone(), teacher: teacher.clone(), ..self.clone() };
            lessons.apply_folder(&rules.bank, plan)
        })?;
        response.applied = true;
        response.warnings = applied.left;
        self.teacher.fallbacks().refresh();
        for (change, id) in response.changes.iter_mut().zip(applied.stored) {
            self.teacher.enact_taught(&rules.bank.id, &id)?;
            let Some(lesson) = self.banks.catalogue.lesson(&id)? else { continue };
            if rules.is_waiting(&lesson) {
                let id = id.to_string();
                let remedy =
                    format!("'folklore review' says why, and 'folklore approve {}' releases it", short_id(&id));
                response.warnings.push(format!("{} is pending review: {remedy}", change.file));
            } else {
                change.stored = Some(text::exported(&lesson, Some(change.file.clone()), &self.ingest.library().agents));
            }
        }
        response.warnings.extend(self.banks.engine.sharing_warning(&self.banks.catalogue, &rules.bank));
        Ok(response)
    }

    /// Makes all writes of an import. New versions come first, so that an interruption loses no text.
    fn apply_folder(&self, bank: &BankInfo, plan: Plan) -> ApiResult<Applied> {
        let mut stored = Vec::new();
        for write in plan.writes {
            let taught =
                self.teacher.replace(write.successor, |draft, version| self.commit_draft(bank, draft, version))?;
            stored.push(taught.stored_id().ok_or_else(|| ApiError::failed("the stored lesson has no valid id"))?);
        }
        let removals = plan.removals.into_iter().map(|removal| (removal.target, removal.effect));
        let left = self.carry_out(removals.collect(), Some(REMOVAL_REASON.into()))?.left;
        Ok(Applied { stored, left })
    }
}

struct Applied {
    /// The new version for each of the plan's writes.
    stored: Vec<LessonId>,
    /// The places where a removed text may remain.
    left: Vec<String>,
}
