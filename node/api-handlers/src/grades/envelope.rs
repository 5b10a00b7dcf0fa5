//! Encrypts a grade and its result from end to end, because other members may relay them.
//!
//! Both sides use an X25519 key once. The holder's comes in its signed offer. The sender signs both keys with the
//! grade, so the grade cannot be replayed for another offer.

use aws_lc_rs::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    agreement::{self, PrivateKey, UnparsedPublicKey, X25519},
    error::Unspecified,
};
use folklore_api::ApiError;
use folklore_banks::ExchangeKey;
use folklore_protocol::{AuthorId, Keypair, Signature, verify};

const SIGNING_DOMAIN: &[u8] = b"folklore grade v1\0";
const KEY_CONTEXT: &str = "folklore 2026 grade key v1";
/// A key encrypts one message in each direction.
const GRADE_NONCE: [u8; NONCE_LEN] = [0; NONCE_LEN];
const RESULT_NONCE: [u8; NONCE_LEN] = [1; NONCE_LEN];
/// Holds the longest correction, even if JSON escapes each of its bytes.
pub(super) const MAX_ENVELOPE_BYTES: usize = 192 * 1024;

#[derive(Debug, thiserror::Error)]
#[error("a grade's encryption or signature is not valid")]
pub(super) struct EnvelopeError;

impl From<Unspecified> for EnvelopeError {
    fn from(_: Unspecified) -> Self {
        Self
    }
}

impl From<EnvelopeError> for ApiError {
    fn from(error: EnvelopeError) -> Self {
        Self::failed(error.to_string())
    }
}

type Result<T> = std::result::Result<T, EnvelopeError>;

pub(super) struct OneTimeKey {
    private: PrivateKey,
    pub public: ExchangeKey,
}

/// A grade whose sender is authenticated.
pub(super) struct Opened {
    pub sender: AuthorId,
    pub grade: Vec<u8>,
    pub key: SharedKey,
}

impl OneTimeKey {
    pub fn generate() -> Result<Self> {
        let private = PrivateKey::generate(&X25519)?;
        let public = private.compute_public_key()?.as_ref().try_into().map_err(|_| EnvelopeError)?;
        Ok(Self { private, public })
    }

    /// Returns the envelope for the holder of `offer`, and the key that opens its result.
    pub fn seal(self, sender: &Keypair, offer: &ExchangeKey, grade: &[u8]) -> Result<(Vec<u8>, SharedKey)> {
        let keys = [*offer, self.public].concat();
        let key = self.agree(offer, &keys)?;
        let signature = sender.sign(&[SIGNING_DOMAIN, &keys, grade].concat());
        let sealed = key.encrypt(GRADE_NONCE, [&sender.author().0[..], &signature.0, grade].concat())?;
        Ok(([&self.public[..], &sealed].concat(), key))
    }

    pub fn open(self, envelope: &[u8]) -> Result<Opened> {
        let (public, sealed) = envelope.split_first_chunk().ok_or(EnvelopeError)?;
        let keys = [self.public, *public].concat();
        let key = self.agree(public, &keys)?;
        let plain = key.decrypt(GRADE_NONCE, sealed.to_vec())?;
        let (sender, rest) = plain.split_first_chunk().ok_or(EnvelopeError)?;
        let (signature, grade) = rest.split_first_chunk().ok_or(EnvelopeError)?;
        let sender = AuthorId(*sender);
        if !verify(&sender, &[SIGNING_DOMAIN, &keys, grade].concat(), &Signature(*signature)) {
            return Err(EnvelopeError);
        }
        Ok(Opened { sender, grade: grade.to_vec(), key })
    }

    fn agree(&self, other: &ExchangeKey, both_keys: &[u8]) -> Result<SharedKey> {
        agreement::agree(&self.private, UnparsedPublicKey::new(&X25519, other), EnvelopeError, |secret| {
            let key = blake3::derive_key(KEY_CONTEXT, &[secret, both_keys].concat());
            Ok(SharedKey(LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key)?)))
        })
    }
}

pub(super) struct SharedKey(LessSafeKey);

impl SharedKey {
    pub fn seal_result(self, result: Vec<u8>) -> Result<Vec<u8>> {
        self.encrypt(RESULT_NONCE, result)
    }

    pub fn open_result(self, sealed: Vec<u8>) -> Result<Vec<u8>> {
        self.decrypt(RESULT_NONCE, sealed)
    }

    fn encrypt(&self, nonce: [u8; NONCE_LEN], mut bytes: Vec<u8>) -> Result<Vec<u8>> {
        self.0.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)?;
        Ok(bytes)
    }

    fn decrypt(&self, nonce: [u8; NONCE_LEN], mut bytes: Vec<u8>) -> Result<Vec<u8>> {
        Ok(self.0.open_in_place(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)?.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRADE: &[u8] = b"Book it to the reserve account.";

    fn sender() -> Keypair {
        Keypair::from_seed(&[1; 32])
    }

    fn sealed_by(sender: &Keypair) -> (OneTimeKey, Vec<u8>, SharedKey) {
        let offer = OneTimeKey::generate().unwrap();
        let (envelope, key) = OneTimeKey::generate().unwrap().seal(sender, &offer.public, GRADE).unwrap();
        (offer, envelope, key)
    }

    #[test]
    fn only_the_holder_of_the_offer_reads_a_grade() {
        let (offer, envelope, key) = sealed_by(&sender());
        assert!(!envelope.windows(GRADE.len()).any(|bytes| bytes == GRADE));
        assert!(OneTimeKey::generate().unwrap().open(&envelope).is_err());
        let opened = offer.open(&envelope).unwrap();
        assert_eq!((opened.sender, opened.grade.as_slice()), (sender().author(), GRADE));
        assert_eq!(key.open_result(opened.key.seal_result(b"stored".into()).unwrap()).unwrap(), b"stored");
    }

    #[test]
    fn a_grade_in_the_name_of_another_member_is_refused() {
        let forger = sender().with_signer(|message| Some(Keypair::from_seed(&[2; 32]).sign(message)));
        let (offer, envelope, _) = sealed_by(&forger);
        assert!(offer.open(&envelope).is_err());
    }

    #[test]
    fn a_changed_or_truncated_envelope_is_refused() {
        for at in [0, 31, 32, 140] {
            let (offer, mut envelope, _) = sealed_by(&sender());
            envelope[at] ^= 1;
            assert!(offer.open(&envelope).is_err(), "{at}");
            let (offer, envelope, _) = sealed_by(&sender());
            assert!(offer.open(&envelope[..at]).is_err(), "{at}");
        }
    }
}
