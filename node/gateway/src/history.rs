//! Compares a request's turns with those that a conversation has had.

use std::collections::{BTreeMap, HashSet};

use folklore_client::ModelContext;
use folklore_events::{FoundReceipt, hash};
use folklore_formats::turns::{Reply, Turn};

/// A call id or an answer of this length does not occur in two conversations by chance.
const DISTINCT_ID_BYTES: usize = 16;
const DISTINCT_TEXT_BYTES: usize = 200;

/// The hash of a turn's content. Spelling, cache marks and reasoning do not count.
pub(crate) type Mark = u64;

pub(crate) fn mark_of_signature(signature: &str) -> Mark {
    hash("signature", [signature])
}

pub(crate) fn mark_of_item(reply: &Reply) -> Option<Mark> {
    reply.item_id.as_deref().filter(|id| id.len() >= DISTINCT_ID_BYTES).map(|id| hash("item", [id]))
}

/// The hash of a history with the hash `chain`, after one more turn.
fn extended(chain: Mark, turn: Mark) -> Mark {
    hash("chain", [format!("{chain} {turn}").as_str()])
}

/// What identifies a reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReplyOutline {
    pub at: usize,
    pub mark: Mark,
    /// The hash of all turns before it.
    pub chain_before: Mark,
    /// The hash of all turns up to and including it.
    pub chain: Mark,
    /// The signature of its thinking, which binds it to the exact text of the earlier turns.
    pub signature: Option<Mark>,
    pub call_id: Option<Mark>,
    /// Its last item, if the client has left the content of any item to the server.
    pub reference: Option<Mark>,
    /// Whether it identifies a conversation by itself.
    is_distinct: bool,
}

impl ReplyOutline {
    pub fn new(reply: &Reply, at: usize, chain_before: Mark) -> Self {
        let mark = if reply.calls.is_empty() {
            hash("reply", [reply.text.as_str()])
        } else {
            // Clients often drop the text that comes with calls.
            hash("reply", reply.calls.iter().flat_map(|(id, action)| [id.as_str(), action.as_str()]))
        };
        let call_id = reply.calls.iter().map(|(id, _)| id.as_str()).find(|id| id.len() >= DISTINCT_ID_BYTES);
        Self {
            at,
            mark,
            chain_before,
            chain: extended(chain_before, mark),
            signature: reply.signature.as_deref().map(mark_of_signature),
            call_id: call_id.map(|id| hash("call", [id])),
            reference: if reply.has_references { mark_of_item(reply) } else { None },
            is_distinct: call_id.is_some() || (reply.calls.is_empty() && reply.text.len() >= DISTINCT_TEXT_BYTES),
        }
    }
}

/// The hashes of a request's turns.
#[derive(Clone, Default)]
pub(crate) struct Outline {
    pub marks: Vec<Mark>,
    /// For each turn, the hash of all turns up to and including it.
    pub chains: Vec<Mark>,
    pub replies: Vec<ReplyOutline>,
    mark_set: HashSet<Mark>,
    /// Whether the request names its run.
    pub is_named: bool,
}

impl Outline {
    /// `kept` are the turns before `turns` that the request does not repeat.
    pub fn new(kept: Vec<Mark>, turns: &[Turn], is_named: bool) -> Self {
        let mut outline = Self { is_named, ..Self::default() };
        for mark in kept {
            outline.push(mark);
        }
        outline.extend(turns);
        outline
    }

    pub fn extend(&mut self, turns: &[Turn]) {
        for turn in turns {
            let mark = match turn {
                Turn::Prompt(text, _) => hash("prompt", [text.as_str()]),
                Turn::Result(result, _) => hash("result", [result.action.as_str(), result.output.as_str()]),
                Turn::Reply(reply) => {
                    let latest = ReplyOutline::new(reply, self.marks.len(), self.chain());
                    self.replies.push(latest);
                    latest.mark
                }
            };
            self.push(mark);
        }
    }

    pub fn truncate(&mut self, turns: usize) {
        self.marks.truncate(turns);
        self.chains.truncate(turns);
        self.replies.retain(|reply| reply.at < turns);
        self.mark_set = self.marks.iter().copied().collect();
    }

    /// Whether the latest reply is enough to identify the conversation.
    fn is_distinct(&self) -> bool {
        self.replies.last().is_some_and(|reply| self.is_named || reply.is_distinct)
    }

    fn push(&mut self, mark: Mark) {
        self.chains.push(extended(self.chain(), mark));
        self.marks.push(mark);
        self.mark_set.insert(mark);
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
pub(crate) enum Relation {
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

/// The state of a conversation's latest request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum RequestState {
    #[default]
    InFlight,
    Failed,
    Answered(Mark),
}

/// The texts that were added to a request, by the position of their turn.
pub(crate) type Additions = BTreeMap<usize, Vec<ModelContext>>;

/// The turns of a conversation's latest request, with the text that was added to them.
#[derive(Default)]
pub(crate) struct History {
    pub marks: Vec<Mark>,
    pub additions: Additions,
    pub state: RequestState,
    /// The latest signature in the request.
    pub follows: Option<Mark>,
    /// The latest signature in the request and its reply.
    pub signature: Option<Mark>,
    /// Whether some thinking may have been signed after added text that `additions` lacks.
    pub may_lack_text: bool,
    /// The signature of the last reply whose thinking is [left out](crate::thinking).
    pub refused_thinking: Option<Mark>,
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
            let text = ModelContext { id: Some(added.text), text: text.as_str().into(), leading: added.leading };
            additions.entry(at).or_default().push(text);
        }
        let is_erased = found.receipt.added.iter().any(|added| !found.texts.contains_key(&added.text));
        let was_elsewhere = request.replies.iter().any(|later| later.at > reply && later.signature.is_some());
        let refused_thinking = found.receipt.refused_signature();
        let may_lack_text = is_erased || was_elsewhere || refused_thinking.is_some();
        Self { may_lack_text, refused_thinking, ..Self::new(request, additions) }
    }

    /// The history of the conversation's next request.
    pub fn next(&self, request: &Outline, additions: Additions) -> Self {
        let was_elsewhere = ![None, self.follows, self.signature].contains(&request.signature());
        Self {
            may_lack_text: self.may_lack_text || was_elsewhere,
            refused_thinking: self.refused_thinking,
            ..Self::new(request, additions)
        }
    }

    /// Whether `relation` is so sure that the daemon's receipts cannot know better.
    pub fn is_certain(&self, request: &Outline, relation: Relation) -> bool {
        let signature_fits = !request.is_signed() || self.signature == request.signature();
        match relation {
            Relation::Retried | Relation::Repeated => self.follows == request.signature(),
            Relation::Continued => signature_fits && request.fresh_from() == self.marks.len() + 1,
            Relation::TrimmedWithReply => signature_fits,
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
        let old = self.marks.as_slice();
        let new = request.marks.as_slice();
        let is_seen_reply = |at: usize| new.get(at).is_some_and(|mark| self.state == RequestState::Answered(*mark));
        let Some(reply) = request.replies.last().map(|reply| reply.at) else {
            // Many conversations begin alike, so a first request is related only to one that failed.
            let is_retry = self.state == RequestState::Failed && old == new;
            return is_retry.then_some((Relation::Retried, 0));
        };
        // This rules out most conversations without comparing all their turns.
        if !is_seen_reply(reply) && ![old.first()?, old.last()?].iter().any(|mark| request.mark_set.contains(mark)) {
            return None;
        }
        let common = common_prefix(old, new);
        let relation = if old == new {
            if self.state == RequestState::Failed { Relation::Retried } else { Relation::Repeated }
        } else if common == old.len() && is_seen_reply(common) {
            Relation::Continued
        } else if is_seen_reply(reply) && (request.is_distinct() || is_subsequence(&new[..reply], old)) {
            Relation::TrimmedWithReply
        } else if common == old.len() {
            Relation::Extended
        } else if new[..reply].last() == old.last() && is_subsequence(&new[..reply], old) {
            Relation::Trimmed
        } else {
            return (common > 0).then_some((Relation::Branch, common));
        };
        Some((relation, old.iter().filter(|mark| request.mark_set.contains(mark)).count()))
    }

    /// The history after a request with `relation`, and the position of its first turn that is new.
    pub fn followed_by(&self, request: &Outline, relation: Relation) -> (Self, usize) {
        let old = self.marks.as_slice();
        let new = request.marks.as_slice();
        let common = common_prefix(old, new);
        let mut additions: Additions = self.additions.range(..common).map(|(at, it)| (*at, it.clone())).collect();
        let new_from = match relation {
            Relation::Trimmed | Relation::TrimmedWithReply => {
                // Clients keep the latest turns, so the rest is aligned from the end.
                let mut end = old.len();
                for at in (common..request.fresh_from()).rev() {
                    let Some(found) = old[common..end].iter().rposition(|mark| *mark == new[at]) else { continue };
                    end = common + found;
                    if let Some(texts) = self.additions.get(&end) {
                        additions.insert(at, texts.clone());
                    }
                }
                request.fresh_from()
            }
            _ => common,
        };
        (self.next(request, additions), new_from)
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

#[cfg(test)]
mod tests {
    use folklore_events::{AddedText, Receipt};

    use super::{Relation::*, *};
    use crate::testing::{additions, history, outline};

    #[test]
    fn a_request_is_related_to_a_conversation_by_its_turns() {
        // The latest request, its reply (empty if it failed), and the next request.
        for (old, reply, new, expected) in [
            ("a B c", "D", "a B c D e", Some((Continued, 3))),
            ("a B c", "D", "a B c", Some((Repeated, 3))),
            ("a B c", "", "a B c", Some((Retried, 3))),
            ("a B c", "D", "a B c X e", Some((Extended, 3))),
            ("a B c", "D", "c D e", Some((TrimmedWithReply, 1))),
            ("a B c", "D", "c X e", Some((Trimmed, 1))),
            ("a B c", "D", "a B x", Some((Branch, 2))),
            ("a B c", "D", "x Y z", None),
            ("a", "", "a", Some((Retried, 0))),
            ("a", "B", "a", None),
        ] {
            assert_eq!(history(old, reply).relate(&outline(new, false)), expected, "{old} -> {reply}, then {new}");
        }
    }

    #[test]
    fn a_short_reply_after_a_summary_identifies_only_a_named_run() {
        let known = history("a B c", "D");
        assert_eq!(known.relate(&outline("summary D e", false)), None);
        assert_eq!(known.relate(&outline("summary D e", true)), Some((TrimmedWithReply, 0)));
    }

    #[test]
    fn a_relation_is_certain_only_if_no_reply_was_missed() {
        let known = history("a B c", "D");
        for (new, is_certain) in
            [("a B c D e", true), ("c D e", true), ("a B c D e F g", false), ("a B c X e", false), ("a B x", false)]
        {
            let request = outline(new, false);
            let (relation, _) = known.relate(&request).unwrap();
            assert_eq!(known.is_certain(&request, relation), is_certain, "{new}");
        }
    }

    #[test]
    fn added_text_stays_with_its_turn() {
        let known = History { additions: additions(&[0, 2]), ..history("a B c", "D") };
        for (new, relation, texts_at, new_from) in [
            ("a B c D e", Continued, vec![0, 2], 3),
            ("c D e", TrimmedWithReply, vec![0], 2),
            ("a B x", Branch, vec![0], 2),
            ("summary D e", TrimmedWithReply, vec![], 2),
        ] {
            let (next, first_new) = known.followed_by(&outline(new, false), relation);
            assert_eq!(next.additions.into_keys().collect::<Vec<usize>>(), texts_at, "{new}");
            assert_eq!(first_new, new_from, "{new}");
        }
    }

    #[test]
    fn a_receipt_restores_a_text_unless_its_turn_or_its_lesson_is_gone() {
        let added = vec![AddedText { at: 2, turn: outline("c", false).marks[0], text: 7, leading: None }];
        for (turns, is_erased, texts_at) in [
            ("a B c D e", false, vec![2]),
            ("c D e", false, vec![0]),
            ("a B x D e", false, vec![]),
            ("a B c D e", true, vec![]),
        ] {
            let texts = if is_erased { BTreeMap::new() } else { [(7, "lesson".to_owned())].into() };
            let found = FoundReceipt { key: 0, receipt: Receipt { added: added.clone(), ..Receipt::default() }, texts };
            let request = outline(turns, false);
            let restored = History::from_receipt(&request, request.fresh_from() - 1, &found);
            assert_eq!(restored.additions.into_keys().collect::<Vec<usize>>(), texts_at, "{turns}");
        }
    }
}
