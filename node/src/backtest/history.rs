//! Finds the test cases' precedents in this process, with the code that a new site runs for an import and for a task.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use folklore_api::TimeMs;
use folklore_api_handlers::case_of_row;
use folklore_formats::table::CaseRow;
use folklore_models::chat::estimate_tokens;
use folklore_precedents::{CaseIndex, IndexedCase, Listing, Precedent, Query, Reader};
use folklore_privacy::{Strictness, mask_message, redacted, without_markers};
use folklore_protocol::BankId;
use folklore_recall::{
    block, is_safe_label,
    kind_of_work::{description, plain_words},
    shared_form,
};
use folklore_store::example::Situation;
use rayon::prelude::*;

use super::{
    cases::{Split, TestCase, right_answer},
    guess::{Guess, Known},
    system_prompt::SystemPrompt,
};

const BANK: BankId = BankId([0; 32]);
/// That of a bank that `fleet init` has made.
const STRICTNESS: Strictness = Strictness::Identifiers;

/// The cases of a split in the forms that an index takes.
pub(super) struct History {
    /// Oldest first.
    pub older: Vec<OlderCase>,
    questions: Vec<Question>,
    commonest: Guess,
}

pub(super) struct OlderCase {
    indexed: Arc<IndexedCase>,
    answer: Option<Known>,
}

struct Question {
    situation: Situation,
    instructions: Arc<Instructions>,
    answer: Known,
}

/// What a site makes of a system prompt.
struct Instructions {
    listing: Listing,
    work: Option<String>,
}

/// What some of the older cases say about each test case.
pub(super) struct Forecast {
    pub cases: Vec<Prediction>,
    /// The fields whose precedents have stopped. The name of a whole answer is empty.
    pub stopped: BTreeSet<String>,
}

pub(super) struct Prediction {
    /// Those that fit into the block.
    pub precedents: Vec<Precedent>,
    /// Of that block.
    pub tokens: u64,
    pub commonest: Graded,
    pub first_precedent: Graded,
}

pub(super) struct Graded {
    pub answer: String,
    pub passed: bool,
}

/// Some of the older cases, as one site has them.
#[derive(Default)]
pub(super) struct Holding<'a> {
    index: CaseIndex,
    answers: Vec<&'a Known>,
}

impl<'a> Holding<'a> {
    pub fn add(&mut self, case: &'a OlderCase) {
        self.index.insert(case.indexed.clone());
        self.answers.extend(&case.answer);
    }
}

impl History {
    pub fn new(split: &Split, system: &SystemPrompt) -> Self {
        let prompts = split.training.iter().map(|row| system.of_older(row));
        let prompts = BTreeSet::from_iter(prompts.chain(split.test.iter().map(|case| system.of(case))));
        let instructions: HashMap<&str, _> = prompts.into_par_iter().map(|it| (it, Instructions::new(it))).collect();
        let now_ms = TimeMs::now().0;
        let convert = |(position, row): (usize, &CaseRow)| {
            let Instructions { listing, work } = &*instructions[system.of_older(row)];
            let (mut graded, _) = case_of_row(row, BANK, Vec::new(), now_ms, STRICTNESS);
            graded.input.source.work.extend(work.clone());
            let case = graded.for_precedents(listing, !system.is_from_rows(), now_ms, position as u64);
            OlderCase { indexed: IndexedCase::of(&case), answer: right_answer(row).map(Known::new) }
        };
        let older: Vec<OlderCase> = split.training.par_iter().enumerate().map(convert).collect();
        let ask = |case: &TestCase| Question::new(case, instructions[system.of(case)].clone());
        let commonest = Guess::commonest(&Vec::from_iter(older.iter().filter_map(|case| case.answer.as_ref())));
        Self { older, questions: split.test.par_iter().map(ask).collect(), commonest }
    }

    /// From all older cases.
    pub fn forecast(&self) -> Forecast {
        let mut holding = Holding::default();
        for case in &self.older {
            holding.add(case);
        }
        self.forecast_from(&mut holding)
    }

    pub fn forecast_from(&self, holding: &mut Holding<'_>) -> Forecast {
        holding.index.refresh();
        let index = &holding.index;
        let commonest = self.commonest.among(&holding.answers);
        Forecast {
            cases: self.questions.par_iter().map(|question| question.predict(index, &commonest)).collect(),
            stopped: index.stopped().into_iter().flat_map(|(_, fields)| fields).collect(),
        }
    }
}

impl Forecast {
    pub fn has_precedents(&self) -> bool {
        self.cases.iter().any(|case| !case.precedents.is_empty())
    }

    /// The share of the test cases for which `holds` is true.
    pub fn share(&self, holds: impl Fn(&Prediction) -> bool) -> f64 {
        self.cases.iter().filter(|case| holds(case)).count() as f64 / self.cases.len() as f64
    }
}

impl Instructions {
    fn new(prompt: &str) -> Arc<Self> {
        let work = description(plain_words(prompt), &[]);
        Arc::new(Self { listing: Listing::new(prompt, []), work })
    }
}

impl Question {
    fn new(case: &TestCase, instructions: Arc<Instructions>) -> Self {
        let mut task = redacted(&case.task);
        mask_message(&mut task, STRICTNESS);
        let situation = shared_form(&Situation::new(&task), |text| redacted(&without_markers(text)));
        Self { situation, instructions, answer: Known::new(&case.expected) }
    }

    fn predict(&self, index: &CaseIndex, commonest: &Guess) -> Prediction {
        let Instructions { listing, work } = &*self.instructions;
        let reader = Reader { bank: BANK, projects: &[], work: work.as_slice() };
        let query = Query { reader, situation: &self.situation, listing, is_safe: &is_safe_label };
        let mut precedents = index.precedents(&query);
        let (text, count) = block(&precedents, usize::MAX).unwrap_or_default();
        precedents.truncate(count);
        let grade = |guess: &Guess| Graded { answer: guess.text(&self.answer), passed: guess.is_right(&self.answer) };
        Prediction {
            tokens: if count == 0 { 0 } else { estimate_tokens(&text) },
            commonest: grade(commonest),
            first_precedent: grade(&commonest.with(precedents.first())),
            precedents,
        }
    }
}
