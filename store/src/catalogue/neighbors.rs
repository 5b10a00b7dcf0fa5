//! A search that is cheap enough for every step of an agent. It calls no external embedder, and reads no lesson.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, LessonId};

use super::{QueryOptions, index::Index, rescan::matching_rule, term_corpus::TermCorpus};
use crate::search::recall::{RankOptions, Scored, TASK_KINDS};

pub(super) fn neighbors(index: &Index, bank: &BankId, text: &str, k: usize) -> Vec<(LessonId, Scored)> {
    let inner = index.read();
    let wanted = QueryOptions { bank: Some(*bank), kinds: TASK_KINDS.to_vec(), ..QueryOptions::default() };
    let eligible = inner.without_recoveries(inner.eligible(&wanted, &BTreeSet::new()));
    if eligible.is_empty() {
        return Vec::new();
    }
    let only = inner.only(&wanted);
    let entry = |slot: u32| inner.entries.get(slot as usize);
    let corpus = TermCorpus::of(&inner, inner.searched(&wanted, TASK_KINDS));
    let options = RankOptions {
        k,
        min_score: Some(0.0),
        filter: (eligible.len() < inner.ranker.len()).then_some(&*eligible),
        corpus: corpus.borrowed(),
        weight: Some(&|slot| inner.weight(slot, only)),
        tie: Some(&|source| source.slot().and_then(entry).map_or([0; 32], |entry| entry.id.0)),
        blames_filter: false,
        ..RankOptions::default()
    };
    let with_id = |scored: Scored| {
        let slot = scored.slot().filter(|slot| matching_rule(index, &inner, *slot).is_none())?;
        Some((entry(slot)?.id, scored))
    };
    inner.ranker.rank(text, &options).hits.into_iter().filter_map(with_id).collect()
}
