//! Shows the writer its agent's rules with their history, and decides which lessons it may rewrite.

use std::collections::BTreeMap;

use folklore_api::ApiResult;
use folklore_recall::{Candidate, may_be_persons_word, redacted};
use folklore_store::{catalogue::RemoteHits, lesson_class::Classified};

use super::Rules;
use crate::{
    input::JobInput,
    known::{KnownLessons, LessonSelection},
    reflection::{BetterVersion, FormerVersion, KnownLesson, RemovedRule, Replaceable},
};

impl LessonSelection for Rules {
    fn choose(&self, known: &KnownLessons, input: &JobInput, remote: &RemoteHits) -> Vec<KnownLesson> {
        let source = &input.source;
        let candidates = known.candidates(input, remote, known.rules_of_agent(input));
        // A merge must not go back to this site's version.
        let former = if source.is_merge() {
            BTreeMap::new()
        } else {
            known.former_versions(&source.bank, source.projects.first())
        };
        let describe = |candidate: &Candidate| {
            let may_replace = source.shares_project(&candidate.lesson.tags) && may_rewrite(known, input, candidate);
            let mut lesson =
                known.describe(input, candidate, if may_replace { Replaceable::Yes } else { Replaceable::No });
            if lesson.replaceable == Replaceable::Yes {
                lesson.better = better_version(known, candidate);
                if !lesson.is_own
                    && let Some(id) = former.get(&lesson.id)
                    && let Ok(Some(own)) = known.ingest.catalogue().lesson(id)
                {
                    lesson.former = Some(FormerVersion { id: own.id(), content: redacted(&own).content });
                }
            }
            lesson
        };
        candidates.iter().map(describe).collect()
    }

    fn removed(&self, known: &KnownLessons, input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        known.refused(input)
    }
}

pub(in crate::modes) fn may_rewrite(known: &KnownLessons, input: &JobInput, candidate: &Candidate) -> bool {
    let source = &input.source;
    let Candidate { lesson, standing, bank } = candidate;
    let library = known.ingest.library();
    let is_own = standing.authors.contains(&known.ingest.author());
    // Until a person decides or a merge finds that they agree, each site keeps to its own version.
    let may_change_disputed = || if source.is_merge() { library.may_now_agree(bank, &lesson.id()) } else { is_own };
    let is_contested = library.is_in_disagreement(bank, &lesson.id()) && !may_change_disputed();
    // A new version is not stopped, so it takes a failure or a revision to write one.
    let stays_stopped = library.stops(candidate) && (source.is_merge() || input.is_sample());
    // The undo of an import can have another site learn only a rule again.
    let is_irreversible = source.import_stamp_ms.is_some() && !is_own && !lesson.class().is_rule();
    let is_protected = may_be_persons_word(lesson, standing) || is_contested || stays_stopped || is_irreversible;
    !is_protected && known.is_open_to_change(bank, &lesson.id())
}

/// `None` also if that version's text is erased, or is held as dangerous.
fn better_version(known: &KnownLessons, rule: &Candidate) -> Option<BetterVersion> {
    let regression = known.ingest.library().regressions(&rule.bank).remove(&rule.lesson.id())?;
    let better = known.ingest.catalogue().lesson(&regression.better).ok()??;
    if known.ingest.store().is_forgotten(&better.id()) || known.teacher.approvals().holds_for_danger(&better).is_some()
    {
        return None;
    }
    Some(BetterVersion { content: redacted(&better).content, rates: regression.rates() })
}
