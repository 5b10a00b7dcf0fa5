//! Secrets that are planted in a test and may then be found nowhere.

use aho_corasick::AhoCorasick;

use crate::{files::base64_cores, inputs::Dice};

const ALNUM: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
const BASE32: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const LETTERS: &str = "abcdefghijklmnopqrstuvwxyz";
const HEX: &str = "0123456789abcdef";
const URL64: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const BASE64: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// A credential made up at run time, so that nothing in the repository looks like one.
#[derive(Clone)]
pub struct Secret {
    /// Its kind, for people.
    pub what: &'static str,
    /// As it stands in a text.
    pub text: String,
    /// The parts that may be found nowhere.
    pub needles: Vec<String>,
}

impl Secret {
    /// Whether it tells who or where, and lets nobody in.
    pub fn is_identity(&self) -> bool {
        matches!(self.what, "e-mail address" | "home directory" | "internal host")
    }
}

/// Kinds of credentials that [`secrets`] makes.
pub const CREDENTIAL_KINDS: usize = 20;
/// Kinds of identity data.
pub const IDENTITY_KINDS: usize = 3;
/// How many of each.
pub const OF_EACH: usize = 3;

/// Several of each kind.
pub fn secrets(dice: &mut Dice) -> Vec<Secret> {
    (0..OF_EACH).flat_map(|_| one_of_each(dice)).collect()
}

/// One of each kind. The parts are at least 16 characters, so that none is found by chance.
fn one_of_each(dice: &mut Dice) -> Vec<Secret> {
    let mut made = Vec::new();
    let mut plain = |what, before: &str, secret: String, after: &str| {
        made.push(Secret { what, text: format!("{before}{secret}{after}"), needles: vec![secret] });
    };
    plain("AWS key id", "", format!("AKIA{}", dice.text(BASE32, 16)), "");
    plain("AWS secret key", "aws_secret_access_key = ", dice.text(BASE64, 40), "");
    plain("GitHub token", "", format!("ghp_{}", dice.text(ALNUM, 36)), "");
    plain(
        "Slack token",
        "",
        format!("xoxb-{}-{}-{}", dice.text("123456789", 12), dice.text("123456789", 12), dice.text(ALNUM, 24)),
        "",
    );
    plain("Google API key", "https://maps.example/api?key=", format!("AIza{}", dice.text(URL64, 35)), "&q=1");
    plain("OpenAI key", "OPENAI_API_KEY=", format!("sk-proj-{}", dice.text(ALNUM, 48)), "");
    plain("Stripe key", "", format!("sk_live_{}", dice.text(ALNUM, 24)), "");
    plain("GitLab token", "", format!("glpat-{}", dice.text(URL64, 20)), "");
    plain("npm token", "//registry.example/:_authToken=", format!("npm_{}", dice.text(ALNUM, 36)), "");
    plain("SendGrid key", "", format!("SG.{}.{}", dice.text(URL64, 22), dice.text(URL64, 43)), "");
    plain("Hugging Face token", "", format!("hf_{}", dice.text(ALNUM, 34)), "");
    plain("DigitalOcean token", "", format!("dop_v1_{}", dice.text(HEX, 64)), "");
    plain("Shopify token", "", format!("shpat_{}", dice.text(HEX, 32)), "");
    plain("e-mail address", "", format!("{}@quayhotels.fr", dice.text(LETTERS, 18)), "");
    plain("home directory", "/home/", dice.text(LETTERS, 18), "/notes.txt");
    plain("internal host", "http://", format!("{}.corp.quayhotels.internal", dice.text(LETTERS, 18)), "/");
    plain("password assignment", "DB_PASSWORD=\"", dice.text(ALNUM, 20), "\"");
    plain("password in JSON", "{\"user\": \"deploy\", \"password\": \"", dice.text(ALNUM, 22), "\"}");
    plain("password in a URL", "postgres://deploy:", dice.text(ALNUM, 20), "@db.example:5432/app");
    // 27 bytes, so that the base64 of it needs no padding.
    let login = base64_cores(format!("deploy:{}", dice.text(ALNUM, 20)).as_bytes()).swap_remove(0);
    plain("basic authorization", "Authorization: Basic ", login, "");
    let claims = |dice: &mut Dice| format!("eyJ{}", dice.text(URL64, 57));
    let jwt = format!("{}.{}.{}", "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9", claims(dice), dice.text(URL64, 43));
    let parts = jwt.split('.').skip(1).map(str::to_owned).collect();
    made.push(Secret { what: "bearer token", text: format!("Authorization: Bearer {jwt}"), needles: parts });
    let lines: Vec<String> = (0..6).map(|_| dice.text(BASE64, 64)).collect();
    let pem = |dashes: &str| {
        format!("{dashes}BEGIN RSA PRIVATE KEY{dashes}\n{}\n{dashes}END RSA PRIVATE KEY{dashes}", lines.join("\n"))
    };
    made.push(Secret { what: "private key", text: pem("-----"), needles: lines.clone() });
    let hex = dice.text(HEX, 64);
    made.push(Secret { what: "secret in YAML", text: format!("client_secret: {hex}"), needles: vec![hex] });
    made
}

/// Which secret stands in `content` and where: a part of it as it is, as base64 at any alignment, or as hex.
pub fn found_in(content: &[u8], secrets: &[Secret]) -> Option<String> {
    SecretSearch::new(secrets).find(content)
}

/// [`found_in`] for many contents. Building the search costs more than running it on a small one.
pub struct SecretSearch {
    forms: AhoCorasick,
    /// The kind of secret that each form belongs to.
    kinds: Vec<&'static str>,
}

impl SecretSearch {
    /// A search for all forms of these secrets in one pass.
    pub fn new(secrets: &[Secret]) -> Self {
        let mut forms = Vec::new();
        let mut kinds = Vec::new();
        for secret in secrets {
            for needle in &secret.needles {
                forms.extend([needle.clone(), hex(needle.as_bytes())]);
                forms.extend(base64_cores(needle.as_bytes()));
            }
            kinds.resize(forms.len(), secret.what);
        }
        Self { forms: AhoCorasick::new(&forms).expect("a search for plain words"), kinds }
    }

    /// The kind, position and surroundings of the first secret in `content`.
    pub fn find(&self, content: &[u8]) -> Option<String> {
        let hit = self.forms.find(content)?;
        let kind = self.kinds[hit.pattern().as_usize()];
        let at = hit.start();
        let near = &content[at.saturating_sub(160)..(at + 40).min(content.len())];
        Some(format!("{kind} at byte {at}: …{:?}…", String::from_utf8_lossy(near)))
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_for_secrets_finds_each_that_is_there() {
        let secrets = secrets(&mut Dice(7));
        let search = SecretSearch::new(&secrets);
        for secret in &secrets {
            for needle in &secret.needles {
                let forms = base64_cores(needle.as_bytes());
                for hidden in [needle, &forms[0], &forms[1], &forms[2], &hex(needle.as_bytes())] {
                    let found = search.find(format!("..{hidden}..").as_bytes());
                    assert!(found.is_some_and(|found| found.starts_with(secret.what)), "{}", secret.what);
                }
            }
        }
        assert_eq!(found_in(b"nothing of the kind", &secrets), None);
    }
}
