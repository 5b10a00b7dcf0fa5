//! The part of a backtest that calls a model.
//!
//! One site learns rules, and serves them with or without its precedents. A second one has only the precedents. No
//! site serves two arms at once, because what an agent answers may change what it is given.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;

use super::{
    Observer, Options, Plan, Study,
    agent::{Agent, Memory},
    answering::{Answering, Rules},
    arm::Arm,
    case_result::Attempt,
    folder::Folder,
    grader::Grader,
    journal::Journal,
    learning::{self, Calls, Learned, Rule, Stage},
    site::{Models, Site},
};

pub(super) struct Trial {
    agent: Agent,
    grader: Grader,
    journal: Journal,
    with_rules: Site,
    without_rules: Site,
    concurrency: usize,
}

/// What the model's arms have come to.
pub(super) struct Outcome {
    /// The error says why there is no rule to test. The arms with rules are then missing.
    pub learned: Result<Learned, String>,
    /// For each test case.
    pub attempts: Vec<BTreeMap<Arm, Attempt>>,
}

impl Trial {
    /// Starts no process, and calls no model.
    pub fn open(options: &Options, models: &Models, grader: Grader, study: &Study, folder: &Folder) -> ApiResult<Self> {
        let Study { split, system, .. } = study;
        Ok(Self {
            agent: Agent::new(models)?,
            grader,
            journal: Journal::open(folder.journal())?,
            with_rules: Site::new(folder, models, true, &split.training, system)?,
            without_rules: Site::new(folder, models, false, &split.training, system)?,
            concurrency: options.concurrency,
        })
    }

    pub async fn plan(&self, study: &Study, observer: &mut dyn Observer) -> ApiResult<Plan> {
        let (writer, learned) = match learning::set_up(&self.with_rules, observer).await? {
            Stage::Planned(calls) => (calls, None),
            Stage::Learned(learned) => (Calls::default(), Some(learned)),
        };
        let answering = self.answering(study, learned.as_ref());
        let agent = answering.missing_calls();
        let saved_answers = answering.arms().len() * study.split.test.len() - agent.calls as usize;
        Ok(Plan { writer, agent, saved_answers })
    }

    pub async fn run(&self, study: &Study, observer: &mut dyn Observer) -> ApiResult<Outcome> {
        let learned = match learning::set_up(&self.with_rules, observer).await? {
            Stage::Learned(learned) => Ok(learned),
            Stage::Planned(calls) => {
                self.answering(study, None).probe(observer).await?;
                learning::learn(&self.with_rules, calls, observer).await.map_err(|error| error.to_string())
            }
        };
        let (answering, rules) = match &learned {
            Ok(learned) => (self.answering(study, Some(learned)), learned.rules.as_slice()),
            Err(error) => {
                observer.warn(&format!("going on without the arms that have rules: {error}"));
                // Its daemon would keep calling the writer.
                self.with_rules.stop().await?;
                (Answering { rules: Rules::Failed, ..self.answering(study, None) }, [].as_slice())
            }
        };
        let mut first_round = answering.arms();
        let mut second_round = BTreeSet::new();
        if first_round.contains(&Arm::Both) {
            second_round.extend(first_round.take(&Arm::Rules));
        }
        for arms in [first_round, second_round].iter().filter(|arms| !arms.is_empty()) {
            let mut memories = BTreeMap::new();
            for arm in arms.iter().filter(|arm| **arm != Arm::None && answering.lacks_answers(**arm)) {
                memories.insert(*arm, self.serve(*arm, rules, observer).await?);
            }
            answering.complete(arms, &memories, observer).await?;
        }
        let attempts = answering.results();
        Ok(Outcome { learned, attempts })
    }

    /// Returns once the sites' processes have ended.
    pub async fn close(self) -> ApiResult<()> {
        let (first, second) = tokio::join!(self.with_rules.stop(), self.without_rules.stop());
        first.and(second)
    }

    async fn serve(&self, arm: Arm, rules: &[Rule], observer: &mut dyn Observer) -> ApiResult<Memory> {
        if arm.has_rules() {
            return Memory::start(&self.with_rules, arm, rules.to_vec()).await;
        }
        learning::import_only(&self.without_rules, observer).await?;
        Memory::start(&self.without_rules, arm, Vec::new()).await
    }

    fn answering<'a>(&'a self, study: &'a Study, learned: Option<&Learned>) -> Answering<'a> {
        let rules = match learned {
            None => Rules::Unwritten,
            Some(learned) if learned.gives_rules() => Rules::Given(learned.fingerprint(&self.with_rules)),
            Some(_) => Rules::None,
        };
        Answering {
            cases: &study.split.test,
            system: &study.system,
            agent: &self.agent,
            grader: &self.grader,
            journal: &self.journal,
            rules,
            precedents: study.forecast.has_precedents().then_some(self.without_rules.id.as_str()),
            concurrency: self.concurrency,
        }
    }
}
