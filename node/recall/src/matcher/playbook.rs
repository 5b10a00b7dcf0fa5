//! Gives an agent the parts of its playbook: its own and its tools' whatever the task, and a host's when it goes there.
//!
//! Each [place](Place) is looked up by its tag, so the number of other places costs nothing. The lessons are marked as
//! [unrelated](crate::Selection::unrelated): no trial withholds a part, and a run's grade counts for none.

use std::cmp::Reverse;

use folklore_fixes::tags::Tags;
use folklore_protocol::Lesson;
use folklore_scope::{Host, PLACED_TAG, Place, ToolSet, USUAL_HOST_TAG};
use folklore_store::{
    example::agent::may_be_same,
    lesson_class::{Classified, LessonMark},
};

use crate::{Candidate, Selection, Selector, kind_of_work::work_tags};

/// The lessons that are read from one bank for all of a project's agents, and for one place.
const MAX_LESSONS: usize = 1_024;
const MAX_OF_PLACE: usize = 128;

/// Decides which hosts' parts a run begins with.
pub struct UsualHosts<'a> {
    /// Those that this site has counted. Until it has, the parts' writers say which are usual.
    pub counted: Option<Vec<Host>>,
    /// The hosts that the task links to. If it has any, the run begins with no other host's parts.
    pub linked: &'a [Host],
}

impl Selector<'_> {
    /// The parts that a run begins with and lacks: the agent's, its tools' and its usual hosts', each the best
    /// supported first. Checks come before all of them, so that no budget leaves one out for another part. Those of public banks come last.
    pub fn for_playbook(self, usual: UsualHosts<'_>) -> Selection {
        let mut parts = Vec::new();
        for mut group in [self.agents_parts(), self.tools_parts(), self.usual_hosts_parts(usual)] {
            // All sites must give the same text.
            group.sort_by_key(|it| (Reverse(it.standing.evidence.iter().map(|it| it.attempts).max()), it.lesson.id()));
            group.sort_by_key(|it| !it.lesson.class().is_check());
            parts.extend(group);
        }
        let is_fixed = self.eligibility.audience.has_fixed_part;
        self.select_parts(parts, is_fixed)
    }

    /// The parts of these hosts that the run lacks, in the order of their titles. Those of public banks come last.
    pub fn for_hosts(self, hosts: &[Host]) -> Selection {
        let mut parts = Vec::new();
        for host in hosts {
            let mut own = self.placed(&host.tag());
            own.sort_by_cached_key(|it| (it.lesson.title.clone(), it.lesson.id()));
            parts.extend(own);
        }
        self.select_parts(parts, false)
    }

    /// Whether a lesson comes with the playbook, and so must not take a place among the lessons for a task.
    pub(crate) fn comes_with_playbook(&self, lesson: &Lesson) -> bool {
        let audience = &self.eligibility.audience;
        (audience.gets_playbook && lesson.class().is_playbook_part())
            || (audience.gets_places && lesson.tags.has(PLACED_TAG))
    }

    fn select_parts(mut self, mut parts: Vec<Candidate>, is_fixed: bool) -> Selection {
        if parts.is_empty() {
            return Selection::default();
        }
        // That flag keeps the places' parts out of all other searches.
        self.eligibility.audience.gets_places = false;
        self.eligibility.selects_parts = true;
        parts.sort_by_key(|it| self.eligibility.public.contains(&it.bank));
        let mut parts = Vec::from_iter(parts.into_iter().map(|it| self.eligibility.or_site_exception(it)));
        let spare = self.eligibility.spare_routines(&parts);
        parts.retain(|it| !spare.contains(&it.lesson.id()));
        let count = parts.len();
        self.take(parts, count);
        self.selection.found_again.clear();
        self.selection.stopped.clear();
        self.selection.unrelated = self.selection.injected.iter().map(|it| it.lesson.id()).collect();
        if is_fixed {
            self.fix_selected();
        }
        self.finish()
    }

    fn agents_parts(&self) -> Vec<Candidate> {
        let eligibility = &self.eligibility;
        if !eligibility.audience.gets_playbook {
            return Vec::new();
        }
        let mut lessons = self.in_projects(&[LessonMark::PlaybookPart.tag(), LessonMark::Rule.tag()], MAX_LESSONS);
        let work = &eligibility.audience.work;
        lessons.retain(|it| !it.lesson.tags.has(PLACED_TAG) && may_be_same(work, &it.lesson.tags));
        // A run that does not describe its agent is taken for its project's only one.
        let is_like_all = |one: &Candidate| lessons.iter().all(|it| may_be_same(&one.lesson.tags, &it.lesson.tags));
        if work.is_empty() && !lessons.iter().all(is_like_all) {
            lessons.retain(|it| work_tags(&it.lesson.tags).next().is_none());
        }
        lessons.retain(|it| eligibility.has_tool_of(&it.lesson));
        lessons
    }

    /// The agent that a part was learned from keeps it when the tool's definition is edited.
    fn tools_parts(&self) -> Vec<Candidate> {
        let offered = &self.eligibility.audience.offered;
        let mut parts = Vec::from_iter(offered.names().flat_map(|name| self.placed(&ToolSet::tag_of(name))));
        parts.retain(|it| match Place::of(&it.lesson.tags) {
            Place::Tools(tools) => offered.has(&tools) || (offered.has_names_of(&tools) && self.is_from_agent(it)),
            Place::Agent | Place::Host(_) => false,
        });
        parts
    }

    fn usual_hosts_parts(&self, UsualHosts { counted, linked }: UsualHosts<'_>) -> Vec<Candidate> {
        let mut parts = match counted {
            Some(hosts) => hosts.iter().flat_map(|host| self.placed(&host.tag())).collect(),
            None if self.eligibility.audience.gets_playbook => self.parts_of_only_host(),
            None => Vec::new(),
        };
        parts.retain(|it| linked.is_empty() || linked.iter().any(|host| it.lesson.tags.has(&host.tag())));
        parts
    }

    /// A part keeps its mark after its agent has turned to other hosts, so the mark counts only while there is no other.
    fn parts_of_only_host(&self) -> Vec<Candidate> {
        let mut marked = self.in_projects(&[PLACED_TAG, USUAL_HOST_TAG], MAX_OF_PLACE);
        marked.retain(|it| self.is_from_agent(it));
        let Some(host) = marked.first().map(|it| Place::of(&it.lesson.tags)) else { return marked };
        let is_of_other_host = |part: &Candidate| {
            let place = Place::of(&part.lesson.tags);
            matches!(place, Place::Host(_)) && place != host && self.is_from_agent(part)
        };
        if self.in_projects(&[PLACED_TAG], MAX_OF_PLACE).iter().any(is_of_other_host) { Vec::new() } else { marked }
    }

    fn is_from_agent(&self, Candidate { lesson, bank, .. }: &Candidate) -> bool {
        let eligibility = &self.eligibility;
        !eligibility.public.contains(bank)
            && !eligibility.is_foreign(lesson)
            && may_be_same(&eligibility.audience.work, &lesson.tags)
    }

    /// The parts with a place's tag, in any project.
    fn placed(&self, tag: &str) -> Vec<Candidate> {
        self.eligibility.best_of_environments(&[tag, PLACED_TAG], MAX_OF_PLACE)
    }

    /// The lessons with these tags in the audience's projects, apart from those of public banks.
    fn in_projects(&self, tags: &[&str], count: usize) -> Vec<Candidate> {
        let eligibility = &self.eligibility;
        let mut lessons = Vec::new();
        for project in &eligibility.projects {
            lessons.extend(eligibility.best_tagged(&[&[project.as_str()], tags].concat(), count));
        }
        if eligibility.projects.is_empty() {
            lessons = eligibility.best_tagged(tags, count);
        }
        lessons.retain(|it| !eligibility.public.contains(&it.bank));
        lessons.retain(|it| eligibility.other_environment(&it.lesson).is_none());
        lessons
    }
}
