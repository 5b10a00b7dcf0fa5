//! The records that carry a revision.

use super::*;

/// Adds this many rules.
fn import(rules: u8) -> Revision {
    Revision::new(Maker::Person, (1..=rules).map(|version| write(version, &[])).collect())
}

fn signed(first_seq: u64, claims: impl IntoIterator<Item = Claim>) -> Vec<Record> {
    (first_seq..).zip(claims).map(|(seq, claim)| Record::sign(&key(OWNER), BANK, seq, 0, claim).unwrap()).collect()
}

fn part(index: u16, count: u16, bytes: &[u8]) -> Claim {
    Extension::new(8, false, canonical::encode(&(index, count, bytes))).to_claim()
}

#[test]
fn a_revision_has_no_effect_until_it_is_whole() {
    let parts = signed(1, import(20).to_claims().unwrap());
    assert_eq!(parts.len(), 3);
    for missing in 0..parts.len() {
        let mut others = parts.clone();
        let last = others.remove(missing);
        let mut site = Site::with(false, &[others.clone(), others].concat());
        assert!(site.rulebook.is_empty() && site.state().is_empty());
        site.add(&last);
        assert_eq!(site.update().len(), 20);
    }
}

#[test]
fn parts_of_other_authors_or_in_other_places_do_not_complete_a_revision() {
    let [first, second] = import(10).to_claims().unwrap().try_into().unwrap();
    let mut records = signed(1, [first]);
    records.push(Record::sign(&key(NORTH), BANK, 2, 0, second.clone()).unwrap());
    records.extend(signed(3, [second]));
    assert_eq!(statuses(&records), []);
}

#[test]
fn malformed_parts_are_ignored() {
    let bytes = canonical::encode(&import(1));
    assert_eq!(statuses(&signed(1, [part(0, 1, &bytes)])).len(), 1);
    let payload = canonical::encode(&(0u16, 1u16, &bytes));
    for (fault, claim) in [
        ("no payload", Extension::new(8, false, Vec::new()).to_claim()),
        ("critical", Extension::new(8, true, payload.clone()).to_claim()),
        ("bytes after the part", Extension::new(8, false, [&payload[..], &[0]].concat()).to_claim()),
        ("no parts", part(0, 0, &bytes)),
        ("index out of range", part(1, 1, &bytes)),
        ("too many parts", part(0, 1_025, &bytes)),
        ("begins before the first record", part(5, 6, &bytes)),
        ("truncated revision", part(0, 1, &bytes[..bytes.len() - 1])),
        ("bytes after the revision", part(0, 1, &[&bytes[..], &[0]].concat())),
        ("unknown maker", part(0, 1, &[&[bytes[0], 2], &bytes[2..]].concat())),
    ] {
        assert!(Site::with(false, &signed(1, [claim])).rulebook.is_empty(), "{fault}");
    }
}

#[test]
fn of_two_parts_in_one_place_the_lower_record_id_counts() {
    let mut twins = Vec::from_iter([1, 2].into_iter().flat_map(|rules| signed(1, import(rules).to_claims().unwrap())));
    twins.extend(signed(1, [part(0, 1, b"no revision")]));
    for (one, other) in [(0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)] {
        let pair = vec![twins[one].clone(), twins[other].clone()];
        let lower = pair.iter().min_by_key(|record| record.id()).unwrap().clone();
        assert_eq!(Vec::from_iter(History(pair).site(false).rulebook.versions()), statuses(&[lower]));
    }
}

#[test]
fn the_largest_revision_can_be_signed_and_a_larger_one_is_refused() {
    let rewrites = |count| Revision::new(Maker::Writer, vec![write(2, &[1]); count]);
    let claims = rewrites(5_171).to_claims().unwrap();
    assert_eq!(claims.len(), 1_024);
    assert_eq!(statuses(&signed(1, claims)).len(), 2);
    assert!(rewrites(5_172).to_claims().is_err());
}
