//! Gives a run its playbook at the start, and a host's parts when the task names the host or the run gets there.

use std::collections::BTreeSet;

use folklore_protocol::LessonId;
use folklore_recall::{BUDGET, Seen, Selection, UsualHosts, compact};
use folklore_scope::{Host, HostDigest};
use folklore_store::lesson_class::Classified;

use super::{AdviceSearch, Advisor, Occasion};

/// The size of the block that a run begins with. It holds the playbooks of three sites, until those are merged.
pub const PLAYBOOK_BUDGET: usize = 24_000;
/// The size of all parts that one run gets, however many hosts it visits.
pub const RUN_BUDGET: usize = 96_000;

impl Advisor<'_> {
    /// What the run lacks of the parts that it begins with.
    pub fn playbook(&mut self, task: &str) -> Option<AdviceSearch> {
        let selection = self.select_playbook(task)?;
        Some(self.give_parts(selection, PLAYBOOK_BUDGET))
    }

    /// The routines that belong to the texts which a run got before it named its tools.
    pub fn missed_routines(&mut self, task: &str) -> Vec<AdviceSearch> {
        let mut advice = Vec::new();
        if !self.audience.offered.has_script_tool() {
            return advice;
        }
        if let Some(mut selection) = self.select_playbook(task) {
            selection.injected.retain(|it| it.lesson.class().is_routine());
            advice.push(self.give_parts(selection, PLAYBOOK_BUDGET));
        }
        advice.extend(self.hosts(&Occasion { prompt: Some(task), ..Occasion::default() }));
        advice
    }

    fn select_playbook(&self, task: &str) -> Option<Selection> {
        if !self.audience.gets_playbook && !self.gets_places() {
            return None;
        }
        let mut counted = None;
        let mut linked = Vec::new();
        if self.gets_places() {
            counted = self.ingest.library().places.usual_hosts(self.agent_key());
            linked = self.forms_of(&Host::linked_in(task), &[]);
        }
        Some(self.selector().for_playbook(UsualHosts { counted, linked: &linked }))
    }

    /// What the run lacks of the parts of the hosts that its prompt names, or its call has visited.
    pub(super) fn hosts(&mut self, occasion: &Occasion<'_>) -> Option<AdviceSearch> {
        let environment = self.audience.environment();
        if !self.gets_places() && environment.is_none() {
            return None;
        }
        let library = self.ingest.library();
        let mut hosts = occasion.prompt.or(occasion.opening_task()).map(Host::named_in).unwrap_or_default();
        if let Some(call) = occasion.call {
            let mut visited = Host::visited_by(call.action, call.observation);
            let inner_steps = &library.scripts.inner_steps;
            visited.extend(inner_steps.hosts_behind(call.observation, self.ingest.store(), self.audience.bank));
            if let Some((environment, run)) = environment.zip(self.run.as_ref()) {
                library.environment_hosts.note_call(environment, &self.agent_key(), &run.key.id, &visited);
            }
            if let Some(run) = self.run.as_ref().filter(|_| self.audience.is_fleet && self.gets_places()) {
                let forms = self.forms_of(&visited, occasion.hidden_hosts);
                library.places.note_call(self.agent_key(), &run.key.id, &forms);
            }
            hosts.extend(visited);
        }
        if !self.gets_places() {
            return None;
        }
        self.at_hosts(&self.forms_of(&hosts, occasion.hidden_hosts))
    }

    /// What the run lacks of the parts of hosts, which are given in the `forms` that lessons have.
    pub fn at_hosts(&mut self, forms: &[Host]) -> Option<AdviceSearch> {
        if forms.is_empty() {
            return None;
        }
        let selection = self.selector().for_hosts(forms);
        if selection.injected.is_empty() && selection.held.is_empty() {
            return None;
        }
        let room = RUN_BUDGET.saturating_sub(self.size_of_given_parts());
        let wanted: usize = selection.injected.iter().map(|it| compact::size(it.lesson.fields())).sum();
        let mut advice = self.give_parts(selection, room.min(self.host_budget));
        if wanted > room {
            let note =
                format!("only some of this host's notes, because a run gets at most {RUN_BUDGET} characters of notes");
            advice.selection.note.get_or_insert(note);
        }
        Some(advice)
    }

    /// Those of these parts that a run at their place gets.
    pub fn parts_among(&mut self, ids: Vec<LessonId>) -> AdviceSearch {
        self.omit_playbook();
        self.give_parts(self.selector().among(ids.into_iter()), PLAYBOOK_BUDGET)
    }

    /// The hosts that a run outside production is known to call.
    pub(super) fn called_hosts(&self) -> BTreeSet<Host> {
        let Some(environment) = self.audience.environment() else { return BTreeSet::new() };
        let run = self.run.as_ref().map(|run| run.key.id.as_str());
        self.ingest.library().environment_hosts.of_run(environment, &self.agent_key(), run)
    }

    fn gets_places(&self) -> bool {
        self.audience.gets_places && self.ingest.library().has_places()
    }

    /// Each form in which a lesson may name these hosts.
    fn forms_of(&self, hosts: &[Host], hidden: &[HostDigest]) -> Vec<Host> {
        if hosts.is_empty() && hidden.is_empty() {
            return Vec::new();
        }
        let library = self.ingest.library();
        let key = self.audience.bank.and_then(|bank| library.host_key(&bank));
        let mut forms = Vec::from_iter(hosts.iter().flat_map(|host| host.forms(key)));
        for digest in hidden {
            forms.extend(library.named_host(digest));
            forms.extend(key.map(|key| key.hide(digest)));
        }
        forms
    }

    fn agent_key(&self) -> String {
        let audience = &self.audience;
        format!("{:?} {:?} {:?}", audience.bank, audience.projects.first(), audience.work.first())
    }

    fn size_of_given_parts(&self) -> usize {
        let injected = self.audience.seen.iter().filter(|(_, seen)| **seen == Seen::Injected);
        let lessons = injected.filter_map(|(id, _)| self.ingest.catalogue().lesson(&id.parse().ok()?).ok()?);
        lessons.filter(|it| it.class().is_playbook_part()).map(|it| compact::size(it.fields())).sum()
    }

    /// Leaves room for the task's block within the size that the caller has asked for.
    fn give_parts(&mut self, selection: Selection, room: usize) -> AdviceSearch {
        let room = self.total_budget.map_or(room, |total| total.saturating_sub(BUDGET));
        let advice = self.give_within(selection, room);
        if let (Some(total), Some(text)) = (&mut self.total_budget, &advice.text) {
            *total = total.saturating_sub(text.chars().count() + 1);
            self.budget = *total;
        }
        advice
    }
}
