//! What the engine asks of the layers above it when it answers a peer.

use folklore_privacy::SharedImports;
use folklore_protocol::{BankId, LessonId, Record, Search, SearchHits};

/// The part of an answer that needs a bank's results, pins or policy, which the catalogue does not know. Each method
/// blocks.
pub trait Adviser: Send + Sync {
    /// Like `Catalogue::serve_search`.
    fn serve_search(&self, bank: &BankId, search: Search) -> SearchHits;
    /// Like `Catalogue::changed_claims`.
    fn changed_claims(&self, bank: &BankId, lessons: &[(LessonId, u32)]) -> Vec<(LessonId, u32, Vec<Record>)>;
    /// Stores those of a holder's records that are context. Returns false if a write failed.
    fn keep_context(&self, bank: &BankId, records: &[Record]) -> bool;
    fn shared_imports(&self, bank: &BankId) -> SharedImports;
}
