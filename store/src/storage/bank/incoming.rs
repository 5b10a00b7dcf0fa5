//! Verifies the signatures and bodies of peers' records in parallel, before they are stored.

use folklore_protocol::{Keys, Lesson, LessonError, RecordError, UnverifiedRecord};
use rayon::prelude::*;

use super::Incoming;

/// Records that a thread checks at a time: a signature takes 45 µs, starting a thread about as long.
const BLOCK: usize = 16;

/// Why a record of another node is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The record failed signature verification.
    #[error("invalid record: {0}")]
    Record(#[from] RecordError),
    /// The accompanying lesson body is invalid.
    #[error("invalid lesson body: {0}")]
    Body(#[from] LessonError),
}

/// Verifies peers' records and any accompanying lesson bodies. Results are in input order.
///
/// Each signature is verified individually and strictly. Batch verification would be twice as fast, but accepts keys
/// and signatures that strict verification rejects, so nodes would diverge. The only saving is that an author's key is
/// not decompressed again for each record.
pub fn check(items: &[(UnverifiedRecord, Option<Vec<u8>>)]) -> Vec<Result<Incoming, Refused>> {
    let work = |keys: &mut Keys, (record, body): &(UnverifiedRecord, Option<Vec<u8>>)| {
        let body = body.as_deref().map(Lesson::from_bytes).transpose()?;
        Ok(Incoming { record: record.clone().verify_with(keys)?, body })
    };
    items.par_iter().with_min_len(BLOCK).map_init(Keys::default, work).collect()
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Claim, Evidence, Keypair, LessonId, Record};

    use super::*;

    #[test]
    fn a_bad_signature_and_a_bad_body_are_refused_in_their_place_and_nothing_else_is() {
        let key = Keypair::from_seed(&[1; 32]);
        let claim = || Claim::Taught { lesson_id: LessonId([3; 32]), evidence: Evidence::told("person") };
        let mut items: Vec<(UnverifiedRecord, Option<Vec<u8>>)> = (0..100)
            .map(|n| Record::sign(&key, BankId([9; 32]), n + 1, 1, claim()).unwrap())
            .map(|record| (UnverifiedRecord::parse(record.bytes()).unwrap(), None))
            .collect();
        let mut bytes = items[40].0.bytes().to_vec();
        *bytes.last_mut().unwrap() ^= 1;
        items[40].0 = UnverifiedRecord::parse(&bytes).unwrap();
        items[77].1 = Some(b"no lesson".to_vec());
        let checked = check(&items);
        assert_eq!(checked.len(), 100);
        for (n, (checked, item)) in checked.iter().zip(&items).enumerate() {
            match (n, checked) {
                (40, Err(Refused::Record(_))) | (77, Err(Refused::Body(_))) => {}
                (_, Ok(incoming)) => assert_eq!(incoming.record.id(), item.0.id()),
                (_, Err(error)) => panic!("{n}: {error}"),
            }
        }
    }
}
