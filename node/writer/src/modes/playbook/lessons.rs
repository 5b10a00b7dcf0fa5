//! Shows the writer the whole playbook, and after it the agent's other lessons, which the playbook must not contradict.

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_protocol::Outcome;
use folklore_recall::{Candidate, PLAYBOOK_TRACK};
use folklore_scope::{Host, PLACED_TAG};
use folklore_scripts::routine::named_hosts;
use folklore_store::{catalogue::RemoteHits, lesson_class::Classified};

use super::{Playbook, places};
use crate::{
    input::JobInput,
    known::{KnownLessons, LessonSelection},
    modes::rules,
    reflection::{KnownLesson, RemovedRule, Replaceable},
    visits::Visits,
};

const MAX_OTHER_LESSONS: usize = 8;
const FOR_OTHER_HOSTS: &str = "It calls a host that these runs do not use, so this agent does not get it here.";
const FOR_OTHER_TOOLS: &str = "It is for another agent's tools, so this agent does not get it.";

impl LessonSelection for Playbook {
    fn choose(&self, known: &KnownLessons, input: &JobInput, remote: &RemoteHits) -> Vec<KnownLesson> {
        let corrected = known.corrected_parts(input);
        let is_corrected = |it: &Candidate| corrected.iter().any(|part| part.lesson.id() == it.lesson.id());
        let is_playbook = |it: &Candidate| it.lesson.class().is_playbook_part() || is_corrected(it);
        let (mut lessons, other_rules): (Vec<_>, Vec<_>) =
            known.rules_of_agent(input).into_iter().partition(is_playbook);
        lessons.extend(corrected.iter().cloned());
        lessons.sort_by(|one, other| one.lesson.title.cmp(&other.lesson.title));
        lessons.sort_by_key(|it| (it.lesson.class().is_routine(), !it.lesson.class().is_check()));
        if !input.source.is_merge() {
            let others = known.candidates(input, remote, other_rules).into_iter().filter(|it| !is_playbook(it));
            lessons.extend(others.take(MAX_OTHER_LESSONS));
        }
        // Only grades can change what grades have taught.
        let has_grades = has_grades(input);
        let job_places = known.places(input);
        let visits = Visits::of(input);
        let describe = |it: &Candidate| {
            let has_tools = input.source.is_merge() || input.source.tool_fingerprints.has_called_tools(&it.lesson.tags);
            let is_for_other_tools = !has_tools && !input.source.gets_rule(&it.lesson.tags);
            let may_replace = (has_grades || is_playbook(it))
                && !is_for_other_tools
                && (input.source.shares_project(&it.lesson.tags) || it.lesson.tags.has(PLACED_TAG))
                && rules::may_rewrite(known, input, it);
            let mut lesson = known.describe(input, it, if may_replace { Replaceable::Yes } else { Replaceable::No });
            lesson.place = job_places.place_of(&it.lesson.tags);
            if input.has_feedback() {
                lesson.earlier_versions = known.ingest.catalogue().earlier_versions(&it.bank, &lesson.id);
            }
            lesson.place_label = places::label(&lesson.place, &visits);
            if let Some(routine) = &mut lesson.routine {
                let is_called = |host: &Host| visits.hosts.iter().any(|visit| visit.host == *host);
                if is_for_other_tools {
                    routine.record = FOR_OTHER_TOOLS.into();
                } else if lesson.is_inherited && !named_hosts(&lesson.content).iter().all(is_called) {
                    routine.record = FOR_OTHER_HOSTS.into();
                }
            }
            if is_corrected(it) {
                lesson.track = Some(PLAYBOOK_TRACK);
                lesson.correction = Some(known.correction(it));
            }
            lesson
        };
        lessons.iter().map(describe).collect()
    }

    fn removed(&self, known: &KnownLessons, input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        known.refused(input)
    }
}

/// Whether the team has graded or corrected any of a job's new runs. A complaint is no grade.
fn has_grades(input: &JobInput) -> bool {
    input.grades_of_new_runs().any(|grade| grade.outcome != Outcome::Unknown || grade.correction.is_some())
}
