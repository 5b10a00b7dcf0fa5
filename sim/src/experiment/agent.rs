//! One attempt of an agent: recall, the outcome, and the records that follow from it.

use std::sync::Arc;

use folklore_protocol::{Claim, Evidence, History, Lesson, LessonId, RecordId, Verdict};

use super::{Call, Experiment, RunError, memory::Shown, reaches_server};
use crate::{
    agents::Task,
    library::{Number, Numbers},
    observe::Observed,
    scenario::Arm,
    seeds,
};

/// The retry delay of a person's command on a node that is down.
const RETRY_MS: u64 = 60_000;

impl Experiment<'_> {
    /// Which node may do something now; `None`: it is down. One that stands still is asked again when it goes on.
    pub(super) fn at_work(&mut self, node: usize, call: Call) -> bool {
        if let Some(until) = self.world.paused_until(node) {
            self.call(until, call);
            return false;
        }
        self.world.is_up(node)
    }

    pub(super) fn attempt(&mut self, number: usize) -> Result<(), RunError> {
        let task = self.tasks[number];
        let node = task.node;
        if !self.at_work(node, Call::Task(number)) {
            return Ok(());
        }
        self.revise(number, node);
        if let Some(mut trials) = self.trials.take() {
            self.graded_run(&mut trials, number, node);
            self.trials = Some(trials);
            return Ok(());
        }
        if self.rules.is_some() {
            return Ok(());
        }
        let Some(text) = self.families.get(task.family).and_then(|family| family.tasks.get(task.wording)).cloned()
        else {
            return Ok(());
        };
        let (family, me, k) = (task.family as u32, self.world.author(node), self.scenario.workload.k);
        let disk = self.world.disk(node);
        let (held, on_disk) = match self.arm {
            Arm::Isolated | Arm::Folklore | Arm::Real => {
                (Some(disk.numbers(&self.bank).unwrap_or(Numbers::EMPTY)), true)
            }
            Arm::Central if !reaches_server(&self.world, node) => (self.server.cache(node), false),
            Arm::Central | Arm::Oracle => (Some(&self.server.records), false),
        };
        let reached = held.is_some();
        let whole = |number: Number| !on_disk || disk.is_whole(&self.bank, number);
        let shown = self.memory.recall(self.world.library(), held.unwrap_or(Numbers::EMPTY), &whole, me, &text, k)?;
        let (mut rng, agents) = (seeds::of_attempt(self.seed, number), self.options.agents);
        // The order of these draws is part of what a seed means, so a new one goes last.
        let [follows, rates, errs, amends, gets_feedback] =
            [agents.follow_ppm, agents.rate_ppm, self.misrate_ppm(node), agents.amend_ppm, agents.feedback_ppm]
                .map(|ppm| seeds::chance(&mut rng, ppm));
        let own_family = |about: Option<(u32, bool)>| about == Some((family, false));
        let rank = shown.iter().position(|hit| own_family(hit.about));
        let misled = shown.iter().position(|hit| hit.about.is_some_and(|(_, poison)| poison));
        // What is shown first is followed.
        let followed = rank.filter(|_| follows).into_iter().chain(misled).min();
        let failed = if followed.is_some() { followed == misled } else { task.trapped };
        let record = rank.and_then(|at| shown.get(at)).and_then(|hit| self.memory.entry(hit.record)?.observed);
        if self.shares() {
            self.check_served(node, &shown);
        }
        self.sample_advice(&shown);
        self.world.timeline.mark(&[12, number as u64, u64::from(failed), rank.map_or(0, |rank| rank as u64 + 1)]);
        self.observe(Observed::Attempted {
            node,
            task: number as u64,
            family,
            rank: rank.map(|rank| rank as u32 + 1),
            record,
            shown: shown.len() as u32,
            failed,
            poisoned: misled.is_some(),
            reached,
        });
        if let Some(lesson_id) = followed.filter(|_| rates).and_then(|at| self.memory.lesson_of(shown[at].slot)) {
            let verdict = if failed == errs { Verdict::Helped } else { Verdict::Hurt };
            self.write(node, Claim::Rated { lesson_id, verdict, run: None }, None);
        }
        if failed {
            if gets_feedback {
                self.point_out(number);
            }
        } else if let Some(at) = followed.filter(|_| amends) {
            self.amend(node, shown[at], number);
        }
        Ok(())
    }

    /// Replaces a lesson by a version that only this attempt writes, with the records that a daemon writes for that.
    fn amend(&mut self, node: usize, old: Shown, attempt: usize) {
        let body = self.world.library().body(old.record).and_then(|body| Lesson::from_bytes(body).ok());
        let (Some(old_lesson), Some((family, poison))) = (body, old.about) else { return };
        let mut fields = old_lesson.fields().clone();
        fields.not_when = format!("Attempt {attempt} found an exception.");
        fields.tags.retain(|tag| !History::is_tag(tag));
        fields.tags.push(History::tag(&old_lesson.id()));
        let Ok(new) = Lesson::new(fields) else { return };
        self.memory.declare(&new.id(), family, poison);
        let claim = Claim::Taught { lesson_id: new.id(), evidence: Evidence::told("agent") };
        if let Some(record) = self.write(node, claim, Some(new.bytes().clone())) {
            self.teaching.insert(record, (node, family, None));
            self.write(node, Claim::replacement(old_lesson.id(), new.id()), None);
        }
    }

    /// Points out the failure of a task, now or after the scenario's delay.
    fn point_out(&mut self, number: usize) {
        match self.options.agents.feedback_delay_ms {
            0 => self.teach(self.tasks[number]),
            delay_ms => self.call(self.world.now_ms() + delay_ms, Call::Feedback(number)),
        }
    }

    /// Teaches the lesson of an earlier failure, as soon as its node runs. Feedback ends with the agents' work, because
    /// only the Folklore arm goes on after that, and it must come to rest.
    pub(super) fn deliver_feedback(&mut self, number: usize) {
        let task = self.tasks[number];
        let is_in_time = self.world.now_ms() < self.scenario.run.duration_ms;
        if is_in_time && self.is_ready_or_retries(task.node, Call::Feedback(number)) {
            self.teach(task);
        }
    }

    fn teach(&mut self, task: Task) {
        let (node, family) = (task.node, task.family as u32);
        let Some(lesson) = self.families.lesson(task.family, task.wording) else { return };
        let id = lesson.id();
        self.memory.declare(&id, family, false);
        let mut evidence = Evidence::told("extractive");
        evidence.outcome = folklore_protocol::Outcome::Failure;
        evidence.attempts = 1;
        let claim = Claim::Taught { lesson_id: id, evidence };
        if let Some(record) = self.write(node, claim, Some(lesson.bytes().clone())) {
            self.teaching.insert(record, (node, family, task.withdrawn_after_ms));
        }
    }

    pub(super) fn withdraw(&mut self, node: usize, lesson: LessonId) {
        if self.is_ready_or_retries(node, Call::Withdraw { node, lesson }) {
            self.write(node, Claim::Withdrawn { lesson_id: lesson, reason: "it misled".into() }, None);
        }
    }

    /// Whether a node can run a command now. If not, `call` is repeated later.
    pub(super) fn is_ready_or_retries(&mut self, node: usize, call: Call) -> bool {
        let (is_ready, again) = (self.at_work(node, call), self.world.now_ms() + RETRY_MS);
        if !is_ready && again < self.scenario.run.duration_ms && self.world.paused_until(node).is_none() {
            self.call(again, call);
        }
        is_ready
    }

    /// Publishes a claim about a lesson, unless the policy forbids it or it repeats the claim that it would replace.
    fn write(&mut self, node: usize, claim: Claim, body: Option<Arc<[u8]>>) -> Option<RecordId> {
        let (me, is_rating) = (self.world.author(node), |claim: &Claim| matches!(claim, Claim::Rated { .. }));
        let claims = self.memory.claims(self.world.library(), self.held(node), claim.lesson_id()?);
        let own = claims.filter(|record| record.author() == me && is_rating(record.claim()) == is_rating(&claim));
        let is_repeat = own.max_by_key(|record| record.seq()).is_some_and(|latest| *latest.claim() == claim);
        if is_repeat || !self.world.disk(node).allows(&self.bank, &me, &claim) {
            return None;
        }
        self.world.publish_later(node, self.bank, claim, body)
    }
}
