//! Inverse document frequency, with a prior.
//!
//! A small bank has no useful statistics, so virtual background documents make function words common and topic words
//! rare from the first lesson on.

use std::collections::HashMap;
use std::sync::OnceLock;

use crate::search::index::tokens::tokenize;

/// Number of virtual background documents. Fitted together with the gate.
pub(super) const BACKGROUND_DOCS: f32 = 50.0;
/// The share of background documents that contain a function word.
const FUNCTION_SHARE: f32 = 0.7;
/// The share of background documents that contain a common word.
const COMMON_SHARE: f32 = 0.2;

/// English words that carry no topic. Model-written.
const FUNCTION_WORDS: &str = "a about above after again against all also am an and any anything are as at be because been \
    before being below between both but by can can't cannot could did do does doesn't doing don't down during each either \
    ever every everyone everything few for from further get gets give go goes going got had has have having he help her here \
    hers him his how however i i'm i've if in instead into is isn't it its itself just let like made make makes making may me \
    might more most much must my myself need needs never no nobody none nor not nothing now of off often on once only or other \
    others our out over own perhaps please quite rather really same shall she should since so some someone something still \
    such tell than that the their them themselves then there these they thing things this those though through to together \
    too toward under unless until up upon us use used uses using very via want wants was way we well were what whatever when \
    where whether which while who whom whose why will with within without would yes yet you your yours yourself";

/// English words that most texts on most topics share. Model-written.
const COMMON_WORDS: &str = "able actually add allow almost alone already always amount answer around ask away back bad become \
    begin best better big bit bring build buy call case cause change check choose clear close come common complete consider \
    contain continue cost could couple create day deal decide describe detail difference different difficult early easy end \
    enough example exist expect explain fact far fast feel find first follow form found free full general good great group \
    half hand happen happy hard head high hold home hope hour house idea important include keep kind know large last late lead \
    learn least leave left less level life list little live long look lose lot low main man many matter mean meaning method \
    minute moment money month move name near new next nice night number obtain old one open opinion order part past people \
    person piece place plan play point possible prefer problem provide put question quick reach read ready reason receive \
    remember result return right run safe say second see seem sense set several short show side simple single small soon \
    sort sound start state stay step stop story sure take talk ten thank think three time today tomorrow top total true try \
    turn two type understand useful usual value version wait walk watch week whole wish word work world worth write wrong year \
    yesterday young";

/// Words that most work of agents shares, whatever it is about: "fix the bug" and "check the status of an order" name
/// no topic in a bank of lessons. As common as [`COMMON_WORDS`]. Model-written.
const AGENT_WORDS: &str = "account agent app application article behaviour behavior browser bug build button click \
    client code command commit comment config correct crash customer data database debug default delete detail \
    directory doc document documentation download email error exception expected fail failing failure feature field \
    file fix folder form format function handle implement improve info information input install instruction issue \
    item job library line link load log login message module new object option order output page parameter password \
    performance post print process product program project pull python query refactor release remove repository \
    report request respond response review rule script search select send server service setting shop site software \
    source specific status step string submit support system table task test text tool type typo unexpected update \
    upload url user variable warning web website wrong";

/// The [`specificity`] of a function word.
pub(crate) const FUNCTION_SPECIFICITY: f32 = 0.08;
const COMMON_SPECIFICITY: f32 = 0.35;

/// All words of the background documents.
pub(crate) fn background_words() -> String {
    [FUNCTION_WORDS, COMMON_WORDS, AGENT_WORDS].join(" ")
}

/// How much `term` says about a topic, up to 1: its relative idf in the background documents alone.
#[must_use]
pub fn specificity(term: &str) -> f32 {
    specificity_at(background_share(term))
}

pub(super) fn specificity_at(background_share: f32) -> f32 {
    match background_share {
        FUNCTION_SHARE.. => FUNCTION_SPECIFICITY,
        COMMON_SHARE.. => COMMON_SPECIFICITY,
        _ => 1.0,
    }
}

/// The share of background documents that contain `term`.
pub(super) fn background_share(term: &str) -> f32 {
    static SHARES: OnceLock<HashMap<String, f32>> = OnceLock::new();
    let shares = SHARES.get_or_init(|| {
        let terms = |words, share| tokenize(words).into_iter().map(move |token| (token.term, share));
        // Function words last: where two words have one stem, the commoner decides.
        let common = terms(COMMON_WORDS, COMMON_SHARE).chain(terms(AGENT_WORDS, COMMON_SHARE));
        common.chain(terms(FUNCTION_WORDS, FUNCTION_SHARE)).collect()
    });
    shares.get(term).copied().unwrap_or(0.0)
}

/// Inverse document frequency, never negative, of a term in `frequency` of `documents` and a share of the background.
pub(super) fn idf(background_share: f32, frequency: usize, documents: usize) -> f32 {
    // A corrupt index may report a frequency above the document count. Clamp it to keep the weight non-negative.
    let frequency = frequency.min(documents) as f32 + background_share * BACKGROUND_DOCS;
    let documents = documents as f32 + BACKGROUND_DOCS;
    let at = |frequency: f32| (1.0 + (documents - frequency + 0.5) / (frequency + 0.5)).ln();
    // Words such as "I" and "please" are rare in lessons. Without a cap, a large bank would take them for topics.
    if background_share > 0.0 {
        at(frequency).min(2.0 * specificity_at(background_share) * at(0.0))
    } else {
        at(frequency)
    }
}
