//! What the passes over one project have judged and changed: a file of ids and hashes, without any lesson's text.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use folklore_config::private_files as files;
use folklore_protocol::{BankId, LessonId};
use folklore_store::integrity;
use serde::{Deserialize, Serialize};

const DIR: &str = "tidy";
/// Older passes cannot be undone.
const MAX_PASSES: usize = 20;
/// A plan continues an unfinished pass unless this much time lies between them.
const MAX_PAUSE_MS: u64 = 6 * 3_600_000;

/// The evidence in spite of which a lesson was found sound.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Judgement {
    /// The number of the pass.
    pub pass: u64,
    pub at_ms: Option<u64>,
    pub commit: Option<String>,
    /// The [`digest`] of each name that the checkout lacked.
    pub lacking: Vec<String>,
    pub wrong_reports: u32,
    /// Whether it was seen beside the lessons that resemble it.
    pub is_compared: bool,
    pub was_often_needed: bool,
    /// Whether it is proposed for AGENTS.md.
    pub is_proposed: bool,
}

/// A change that is begun. It is saved before its first record, and the bank shows how far it got.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Intent {
    /// Recognises the change when its plan is applied again.
    pub digest: String,
    pub bank: BankId,
    pub old: Vec<LessonId>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct PassLog {
    pub number: u64,
    last_plan_ms: u64,
    is_finished: bool,
    pub changes: Vec<Intent>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Journal {
    #[serde(skip)]
    path: PathBuf,
    /// Oldest first.
    passes: Vec<PassLog>,
    /// By lesson id.
    judgements: BTreeMap<String, Judgement>,
}

pub(super) fn digest(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
}

impl Journal {
    pub fn open(home: &Path, project: &str) -> ApiResult<Self> {
        let path = home.join(DIR).join(format!("{}.json", digest(project)));
        let stored = match files::read(&path)? {
            None => Self::default(),
            Some(bytes) => integrity::decode_required(&path, &bytes).map_err(|error| {
                ApiError::failed(format!(
                    "{} is damaged ({error}): delete it to go on, after which earlier passes cannot be undone",
                    path.display()
                ))
            })?,
        };
        Ok(Self { path, ..stored })
    }

    pub fn save(&self) -> ApiResult<()> {
        Ok(files::replace_json(&self.path, self)?)
    }

    pub fn judgement(&self, id: &LessonId) -> Option<&Judgement> {
        self.judgements.get(&id.to_string())
    }

    pub fn judge(&mut self, id: &LessonId, judgement: Judgement) {
        self.judgements.insert(id.to_string(), judgement);
    }

    pub fn retain_judgements(&mut self, is_current: impl Fn(&LessonId) -> bool) {
        self.judgements.retain(|id, _| id.parse().is_ok_and(|id| is_current(&id)));
    }

    pub fn intent(&self, digest: &str) -> Option<&Intent> {
        self.passes.iter().flat_map(|pass| &pass.changes).find(|intent| intent.digest == digest)
    }

    /// Adds a plan's changes to the open pass or to a new one, and returns that pass's number.
    pub fn begin_plan(&mut self, mut intents: Vec<Intent>, now_ms: u64) -> u64 {
        let planned = intents.len();
        intents.retain(|intent| self.latest().is_none_or(|pass| !pass.changes.contains(intent)));
        let is_repeated = intents.len() < planned;
        let is_open = |pass: &PassLog| !pass.is_finished && now_ms.abs_diff(pass.last_plan_ms) < MAX_PAUSE_MS;
        let next = PassLog { number: self.latest().map_or(0, |pass| pass.number) + 1, ..PassLog::default() };
        let mut pass = self.passes.pop_if(|pass| is_repeated || is_open(pass)).unwrap_or(next);
        pass.last_plan_ms = now_ms;
        pass.changes.extend(intents);
        let number = pass.number;
        self.passes.push(pass);
        self.passes.drain(..self.passes.len().saturating_sub(MAX_PASSES));
        number
    }

    pub fn finish_pass(&mut self) {
        if let Some(pass) = self.passes.last_mut() {
            pass.is_finished = true;
        }
    }

    pub fn latest(&self) -> Option<&PassLog> {
        self.passes.last()
    }

    /// Forgets the latest pass and its judgements.
    pub fn drop_latest(&mut self) {
        if let Some(pass) = self.passes.pop() {
            self.judgements.retain(|_, judgement| judgement.pass != pass.number);
        }
    }
}
