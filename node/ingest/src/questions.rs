//! Keeps the questions that feedback has left for the operator.
//!
//! A question may quote a user, so each is a private file that no peer can reach, and is erased with its runs. An
//! answered one stays, so that the writer sees the answer and a repeated commit does not ask again.

use std::path::{Path, PathBuf};

use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_pacing::activity;
use folklore_protocol::{BankId, LessonId};
use folklore_recall::MistakeId;
use folklore_store::{integrity, run::digest_hex};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{WaitingLesson, source_id::SourceId};

/// The directory in a home.
pub const DIR: &str = "episodes/questions";
/// Beyond this, the oldest answered questions are deleted, and then the oldest open ones.
const MAX_QUESTIONS: usize = 1_000;
const ID_DIGITS: usize = 12;
/// Enough to tell one run's questions apart. A correction's whole id might be masked as a secret.
const CONFIRMED_ID_DIGITS: usize = 4;

/// Why a question was asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// The writer has asked it.
    Doubt,
    /// A fix waits, and the writer has asked nothing about it.
    HeldFix,
    /// Only a user says that the run went wrong.
    Complaint,
    /// The team's feedback has changed nothing.
    NoChange,
    /// Runs keep making a mistake although they have its fix.
    FixFailed,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    Yes,
    No,
    /// The words are kept as a correction of the run.
    InWords,
}

/// A stored question for the operator, with its answer once there is one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeptQuestion {
    pub bank: BankId,
    /// The tags of its run's projects and agent.
    pub tags: Vec<String>,
    pub run: SourceId,
    /// The name under which that run is erased.
    pub conversation: String,
    /// The further runs whose feedback has the same point.
    pub like_runs: Vec<SourceId>,
    pub topic: Topic,
    pub text: String,
    pub asked_ms: u64,
    /// The waiting lessons that a yes releases.
    pub held: Vec<LessonId>,
    pub mistake: Option<MistakeId>,
    /// The runs from which its words may come. It is erased with any of them.
    pub sources: Vec<SourceId>,
    /// The timestamp of the import that its run belongs to.
    pub import_stamp_ms: Option<u64>,
    pub answer: Option<Answer>,
}

impl KeptQuestion {
    /// The same words about the same run are one question.
    pub fn id(&self) -> String {
        let hash = blake3::hash(format!("{} {} {}", self.bank, self.run, self.text).as_bytes());
        hash.to_hex()[..ID_DIGITS].to_owned()
    }

    /// The id by which commands find its run.
    pub fn run_id(&self) -> String {
        match &self.run {
            SourceId::Run(key) => digest_hex(key),
            SourceId::Conversation(_) => self.conversation.clone(),
        }
    }

    /// The correction that a yes adds to its run. It lacks the question's text, which may quote another run and must be
    /// erased with that one.
    pub fn confirmation(&self) -> String {
        format!("The operator answers yes to question {}.", &self.id()[..CONFIRMED_ID_DIGITS])
    }

    /// The runs whose feedback waits for its answer.
    pub fn runs(&self) -> impl Iterator<Item = SourceId> {
        self.like_runs.iter().copied().chain([self.run])
    }

    pub fn is_open(&self) -> bool {
        self.answer.is_none()
    }

    pub fn holds_any(&self, waiting: &[WaitingLesson]) -> bool {
        !self.held.is_empty() && waiting.iter().any(|lesson| self.held.contains(&lesson.id()))
    }

    /// Whether it only asks about changes that no longer wait. The writer's own question makes sense without them.
    pub fn is_obsolete(&self, waiting: &[WaitingLesson]) -> bool {
        self.topic != Topic::Doubt && !self.held.is_empty() && !self.holds_any(waiting)
    }

    /// Whether it has nothing that a yes would confirm.
    pub fn needs_words(&self) -> bool {
        matches!(self.topic, Topic::NoChange | Topic::FixFailed)
    }
}

/// All calls block, and a success is durable.
pub struct Questions {
    dir: PathBuf,
    /// Held while files change.
    changing: Mutex<()>,
}

impl Questions {
    pub fn new(home: &Path) -> Self {
        Self { dir: home.join(DIR), changing: Mutex::default() }
    }

    /// The open and the answered ones, oldest first.
    pub fn all(&self) -> ApiResult<Vec<KeptQuestion>> {
        let mut questions = Vec::new();
        for name in files::list(&self.dir)?.into_iter().filter(|name| name.ends_with(".json")) {
            let path = self.dir.join(name);
            let Some(bytes) = files::read(&path)? else { continue };
            match integrity::decode::<KeptQuestion>(&path, &bytes) {
                Ok(question) => questions.push(question),
                Err(error) => tracing::warn!(path = %path.display(), %error, "a question is damaged"),
            }
        }
        questions.sort_by_cached_key(|it| (it.asked_ms, it.id()));
        Ok(questions)
    }

    /// Makes `asked` the open questions about `runs`. One that has been answered is not asked again, and one
    /// that holds a lesson stays until it is.
    pub fn replace_open(&self, runs: &[SourceId], asked: Vec<KeptQuestion>) -> ApiResult<()> {
        let _changing = self.changing.lock();
        let mut earlier = self.all()?;
        let ids = Vec::from_iter(asked.iter().map(KeptQuestion::id));
        let mut count = earlier.len();
        for mut question in joined(asked) {
            match earlier.iter().find(|it| it.id() == question.id()) {
                Some(same) if !same.is_open() && question.held.is_empty() => continue,
                Some(same) => {
                    question.asked_ms = same.asked_ms;
                    question.held.extend(&same.held);
                }
                None => count += 1,
            }
            self.write(&question)?;
            activity::note();
            tracing::warn!(id = %question.id(), "a question waits for a person; see 'folklore mistakes'");
        }
        earlier.retain(|it| !ids.contains(&it.id()));
        for outdated in earlier.extract_if(.., |it| it.is_open() && it.held.is_empty() && runs.contains(&it.run)) {
            self.remove(&outdated)?;
            count -= 1;
        }
        earlier.sort_by_key(KeptQuestion::is_open);
        earlier.iter().take(count.saturating_sub(MAX_QUESTIONS)).try_for_each(|it| self.remove(it))
    }

    /// Closes the question with this id, unless it has been erased meanwhile.
    pub fn close(&self, id: &str, answer: &Answer) -> ApiResult<()> {
        let _changing = self.changing.lock();
        match self.all()?.into_iter().find(|it| it.id() == id) {
            Some(question) => self.write(&KeptQuestion { answer: Some(answer.clone()), held: Vec::new(), ..question }),
            None => Ok(()),
        }
    }

    /// Notes a person's decision on a waiting lesson, and returns the questions that have held it. One is closed once all
    /// that it holds has been decided.
    pub fn note_decision(&self, lesson: &LessonId, answer: &Answer) -> ApiResult<Vec<KeptQuestion>> {
        let _changing = self.changing.lock();
        let mut decided = Vec::new();
        for mut question in self.all()?.into_iter().filter(|it| it.held.contains(lesson)) {
            question.held.retain(|held| held != lesson);
            if question.held.is_empty() {
                question.answer = Some(answer.clone());
            }
            self.write(&question)?;
            decided.push(question);
        }
        Ok(decided)
    }

    /// Deletes the questions about runs that expire. One that holds a lesson stays as long as that does.
    pub fn expire(&self, runs: &[SourceId]) -> ApiResult<()> {
        self.erase_all(|question| runs.contains(&question.run) && question.held.is_empty())
    }

    pub fn erase_all(&self, is_unwanted: impl Fn(&KeptQuestion) -> bool) -> ApiResult<()> {
        let _changing = self.changing.lock();
        self.all()?.iter().filter(|it| is_unwanted(it)).try_for_each(|it| self.remove(it))
    }

    fn write(&self, question: &KeptQuestion) -> ApiResult<()> {
        Ok(files::replace_json(&self.path(question), question)?)
    }

    fn remove(&self, question: &KeptQuestion) -> ApiResult<()> {
        files::remove(&self.path(question))?;
        Ok(())
    }

    fn path(&self, question: &KeptQuestion) -> PathBuf {
        self.dir.join(format!("{}.json", question.id()))
    }
}

/// Two points of one run's feedback may lead to the same question, which then holds the lessons of both.
fn joined(asked: Vec<KeptQuestion>) -> Vec<KeptQuestion> {
    let mut questions: Vec<KeptQuestion> = Vec::new();
    for question in asked {
        match questions.iter_mut().find(|it| it.id() == question.id()) {
            Some(same) => same.held.extend(question.held),
            None => questions.push(question),
        }
    }
    questions
}
