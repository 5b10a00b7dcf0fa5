//! Compares a request's turns with those that a conversation has had.

use std::collections::{BTreeMap, HashSet};

use crate::{
    conversations::receipts::FoundReceipt,
    formats::turns::{Reply, Turn},
    hooks::Context,
};

/// A call id or an answer of this length does not occur in two conversations by chance.
const DISTINCT_ID_BYTES: usize = 16;
const DISTINCT_TEXT_BYTES: usize = 200;

/// The hash of a turn's content. Spelling, cache marks and reasoning do not count.
pub(super) type Mark = u64;

/// The same on every machine, since replicas and the daemon compare these values.
pub(super) fn hash<'a>(kind: &'a str, texts: impl IntoIterator<Item = &'a str>) -> Mark {
    let mut hasher = blake3::Hasher::new();
    for text in [kind].into_iter().chain(texts) {
        hasher.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
    }
    Mark::from_le_bytes(hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default())
}

pub(super) fn mark_of_signature(signature: &str) -> Mark {
    hash("signature", [signature])
}

/// The hash of a history with the hash `chain`, after one more turn.
fn extended(chain: Mark, turn: Mark) -> Mark {
    hash("chain", [format!("{chain} {turn}").as_str()])
}

/// What identifies a reply.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReplyOutline {
    pub at: usize,
    pub mark: Mark,
    /// The hash of all turns before it.
    pub chain_before: Mark,
    /// The hash of all turns up to and including it.
    pub chain: Mark,
    /// The signature of its thinking, which binds it to the exact text of the earlier turns.
    pub signature: Option<Mark>,
    pub call_id: Option<Mark>,
}

impl ReplyOutline {
    pub fn new(reply: &Reply, at: usize, chain_before: Mark) -> Self {
        let calls = reply.calls.iter().flat_map(|(id, action)| [id.as_str(), action.as_str()]);
        // Clients often drop the text that comes with calls.
        let mark = hash("reply", calls.chain(reply.calls.is_empty().then_some(reply.text.as_str())));
        let call_id = reply.calls.iter().map(|(id, _)| id.as_str()).find(|id| id.len() >= DISTINCT_ID_BYTES);
        Self {
            at,
            mark,
            chain_before,
            chain: extended(chain_before, mark),
            signature: reply.signature.as_deref().map(mark_of_signature),
            call_id: call_id.map(|id| hash("call", [id])),
        }
    }
}

/// A request's turns.
pub(super) struct Outline {
    pub marks: Vec<Mark>,
    /// For each turn, the hash of all turns up to and including it.
    pub chains: Vec<Mark>,
    pub replies: Vec<ReplyOutline>,
    set: HashSet<Mark>,
    /// Whether the latest reply identifies a conversation by itself.
    is_distinct: bool,
}

impl Outline {
    /// `kept` are the turns before `turns` that the request does not repeat.
    pub fn new(kept: Vec<Mark>, turns: &[Turn], is_named: bool) -> Self {
        let mut outline = Self {
            marks: Vec::new(),
            chains: Vec::new(),
            replies: Vec::new(),
            set: HashSet::new(),
            is_distinct: false,
        };
        kept.into_iter().for_each(|mark| outline.push(mark));
        for turn in turns {
            let mark = match turn {
                Turn::Prompt(text, _) => hash("prompt", [text.as_str()]),
                Turn::Result(result, _) => hash("result", [result.action.as_str(), result.output.as_str()]),
                Turn::Reply(reply) => {
                    let latest = ReplyOutline::new(reply, outline.marks.len(), outline.chain());
                    let is_long = reply.calls.is_empty() && reply.text.len() >= DISTINCT_TEXT_BYTES;
                    outline.is_distinct = is_named || is_long || latest.call_id.is_some();
                    outline.replies.push(latest);
                    latest.mark
                }
            };
            outline.push(mark);
        }
        outline
    }

    fn push(&mut self, mark: Mark) {
        self.chains.push(extended(self.chain(), mark));
        self.marks.push(mark);
        self.set.insert(mark);
    }

    /// The hash of all turns.
    pub fn chain(&self) -> Mark {
        self.chains.last().copied().unwrap_or_default()
    }

    /// The position of the first turn after the latest reply.
    pub fn fresh_from(&self) -> usize {
        self.replies.last().map_or(0, |reply| reply.at + 1)
    }

    /// The latest signature of a reply.
    pub fn signature(&self) -> Option<Mark> {
        self.replies.iter().rev().find_map(|reply| reply.signature)
    }

    pub fn is_signed(&self) -> bool {
        self.signature().is_some()
    }
}

/// How a request relates to a conversation, from the weakest evidence to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relation {
    /// It shares earlier turns and then differs, so it begins a conversation of its own.
    Branch,
    /// It extends the latest request with turns left out, and its reply is not the one that was seen.
    Trimmed,
    /// It extends the latest request, and its reply is not the one that was seen.
    Extended,
    /// It repeats a request that was answered.
    Repeated,
    /// It has the latest reply, but earlier turns were left out or rewritten.
    TrimmedWithReply,
    /// It extends the latest request and its reply.
    Continued,
    /// It repeats a request that failed.
    Retried,
}

/// What became of a conversation's latest request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Progress {
    #[default]
    InFlight,
    Failed,
    Answered(Mark),
}

/// The texts that were added to a request, by the position of their turn.
pub(super) type Additions = BTreeMap<usize, Vec<Context>>;

/// The turns of a conversation's latest request, with the text that was added to them.
#[derive(Default)]
pub(super) struct History {
    pub marks: Vec<Mark>,
    pub additions: Additions,
    pub progress: Progress,
    /// The latest signature in the request.
    pub follows: Option<Mark>,
    /// The latest signature in the request and its reply.
    pub signature: Option<Mark>,
}

impl History {
    pub fn new(request: &Outline, additions: Additions) -> Self {
        Self { marks: request.marks.clone(), additions, follows: request.signature(), ..Self::default() }
    }

    /// The history of a request whose reply at `reply` has this receipt.
    pub fn from_receipt(request: &Outline, reply: usize, found: &FoundReceipt) -> Self {
        let mut additions = Additions::new();
        for added in &found.receipt.added {
            // If the client has dropped turns, the others have moved forward.
            let candidates = &request.marks[..reply.min(added.at.saturating_add(1))];
            let Some(at) = candidates.iter().rposition(|mark| *mark == added.turn) else { continue };
            let Some(text) = found.texts.get(&added.text) else { continue };
            additions.entry(at).or_default().push(Context { id: Some(added.text), text: text.as_str().into() });
        }
        Self::new(request, additions)
    }

    /// Whether `relation` is so sure that the daemon's receipts cannot know better.
    pub fn is_certain(&self, request: &Outline, relation: Relation) -> bool {
        match relation {
            Relation::Retried | Relation::Repeated => self.follows == request.signature(),
            Relation::Continued => {
                request.fresh_from() == self.marks.len() + 1
                    && (request.signature().is_none() || self.signature == request.signature())
            }
            Relation::TrimmedWithReply => request.signature().is_none() || self.signature == request.signature(),
            Relation::Extended | Relation::Trimmed | Relation::Branch => false,
        }
    }

    /// Whether the request has a signature that belongs to this conversation.
    pub fn shares_signature(&self, request: &Outline) -> bool {
        let mut signatures = request.replies.iter().filter_map(|reply| reply.signature);
        signatures.any(|signature| [self.follows, self.signature].contains(&Some(signature)))
    }

    /// The relation, and the number of shared turns.
    pub fn relate(&self, request: &Outline) -> Option<(Relation, usize)> {
        let (old, new) = (&self.marks[..], &request.marks[..]);
        let has_seen = |at: usize| new.get(at).is_some_and(|mark| self.progress == Progress::Answered(*mark));
        let Some(reply) = request.replies.last().map(|reply| reply.at) else {
            // Many conversations begin alike.
            let is_retry = self.progress == Progress::Failed && old == new;
            return is_retry.then_some((Relation::Retried, 0));
        };
        if !has_seen(reply) && ![old.first()?, old.last()?].iter().any(|mark| request.set.contains(mark)) {
            return None;
        }
        let common = common_prefix(old, new);
        let relation = if old == new {
            if self.progress == Progress::Failed { Relation::Retried } else { Relation::Repeated }
        } else if common == old.len() && has_seen(common) {
            Relation::Continued
        } else if has_seen(reply) && (request.is_distinct || is_subsequence(&new[..reply], old)) {
            Relation::TrimmedWithReply
        } else if common == old.len() {
            Relation::Extended
        } else if new[..reply].last() == old.last() && is_subsequence(&new[..reply], old) {
            Relation::Trimmed
        } else {
            return (common > 0).then_some((Relation::Branch, common));
        };
        Some((relation, old.iter().filter(|mark| request.set.contains(mark)).count()))
    }

    /// The history after a request with `relation`, and the position of its first turn that is new.
    pub fn followed_by(&self, request: &Outline, relation: Relation) -> (Self, usize) {
        let (old, new) = (&self.marks[..], &request.marks[..]);
        let common = common_prefix(old, new);
        let mut additions: Additions = self.additions.range(..common).map(|(at, it)| (*at, it.clone())).collect();
        let unrecorded = match relation {
            Relation::Trimmed | Relation::TrimmedWithReply => {
                // Clients keep the latest turns, so the rest is aligned from the end.
                let mut end = old.len();
                for at in (common..request.fresh_from()).rev() {
                    let Some(found) = old[common..end].iter().rposition(|mark| *mark == new[at]) else { continue };
                    end = common + found;
                    additions.extend(self.additions.get(&end).map(|text| (at, text.clone())));
                }
                request.fresh_from()
            }
            _ => common,
        };
        (Self::new(request, additions), unrecorded)
    }

    pub fn size_bytes(&self) -> usize {
        size_of_val(&self.marks[..]) + self.additions.values().flatten().map(|added| added.text.len()).sum::<usize>()
    }
}

fn common_prefix(a: &[Mark], b: &[Mark]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

fn is_subsequence(part: &[Mark], whole: &[Mark]) -> bool {
    let mut rest = whole.iter();
    part.iter().all(|mark| rest.any(|other| other == mark))
}
