//! Signs with the assembly routines of AWS-LC. An import signs one record per lesson, so the speed of signing matters.

use aws_lc_rs::signature::Ed25519KeyPair;
use folklore_protocol::{Keypair, Signature};

/// The same key, which makes the same signatures faster.
pub(crate) fn accelerated(key: Keypair) -> Keypair {
    match Ed25519KeyPair::from_seed_and_public_key(&key.seed(), &key.author().0) {
        Ok(fast) => key.with_signer(move |message| sign(&fast, message)),
        Err(error) => {
            tracing::warn!(%error, "AWS-LC rejects the node's key; imports will be slower");
            key
        }
    }
}

fn sign(key: &Ed25519KeyPair, message: &[u8]) -> Option<Signature> {
    Some(Signature(key.try_sign(message).ok()?.as_ref().try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_implementations_make_the_same_signatures() {
        for number in 0..=u8::MAX {
            let key = Keypair::from_seed(blake3::hash(&[number]).as_bytes());
            let fast = Ed25519KeyPair::from_seed_and_public_key(&key.seed(), &key.author().0).unwrap();
            let message = vec![number; usize::from(number)];
            let expected = key.sign(&message);
            assert_eq!(sign(&fast, &message), Some(expected));
            assert_eq!(accelerated(key).sign(&message), expected);
        }
    }
}
