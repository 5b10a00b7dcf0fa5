//! Tests what a model's lesson keeps of a corrected run. All people and secrets are invented.

use std::sync::Arc;

use folklore_protocol::{Evidence, LessonDraft, LessonKind};
use folklore_store::run::Step;

use crate::{
    Caller, Operator, PrivacyReason, PromptAndTools, Redactions, Strictness, Supplied, WordJudgement, mask_message,
    private_values_of,
};

#[derive(Clone, Copy)]
pub(in crate::sanitize) struct Case<'a> {
    pub strictness: Strictness,
    pub caller: Caller,
    pub prompt: &'a str,
    pub task: &'a str,
    pub call: &'a str,
    /// The result of the run's only call. Empty for a run without tools.
    pub record: &'a str,
    pub correction: &'a str,
    /// The lists in the writer's answer.
    pub names: &'a [&'a str],
    pub terms: &'a [&'a str],
}

pub(in crate::sanitize) const NEW_BANK: Case = Case {
    strictness: Strictness::CorrectionWords,
    caller: Caller::Customer,
    prompt: "Help.",
    task: "Please help.",
    call: "look_up {}",
    record: r#"{"ok": true}"#,
    correction: "That was wrong.",
    names: &[],
    terms: &[],
};

impl Case<'_> {
    pub fn stored(&self, content: &str) -> LessonDraft {
        let mut operator = Operator::default();
        operator.note(&PromptAndTools::new(self.prompt, std::iter::empty()).unwrap());
        let [task, correction] = [self.task, self.correction].map(|text| {
            let mut text = text.to_owned();
            mask_message(&mut text, self.strictness);
            text
        });
        let correction = operator.restore_labels(&correction);
        let action = if self.record.is_empty() { "respond: Done." } else { self.call };
        let step = Step { action: action.into(), observation: self.record.into(), ..Step::default() };
        let mut supplied = Supplied::of_work(self.caller, &task, [&step]);
        supplied.read_correction(self.caller, &correction);
        supplied.set_writers_input([&task, self.record, &correction]);
        supplied.set_judgement(WordJudgement::new(self.names, self.terms));
        supplied.set_strictness(self.strictness);
        supplied.set_operator(Arc::new(operator));
        supplied.keep_vocabulary(content);
        let draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.into(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        withheld(draft, &supplied)
    }

    /// What is stored if the writer copies the correction.
    fn copy(&self) -> String {
        self.stored(self.correction).content
    }

    /// Asserts that a copy has none of the `private` words, on the gateway's route and on a program's.
    pub fn assert_loses(self, private: &str) {
        for caller in [Caller::Customer, Caller::Program] {
            let stored = Self { caller, ..self }.copy();
            assert!(
                private.split(' ').all(|word| self.correction.contains(word) && !stored.contains(word)),
                "{stored}"
            );
        }
    }
}

fn withheld(mut draft: LessonDraft, supplied: &Supplied) -> LessonDraft {
    Redactions::default().withhold(&mut draft, &mut Evidence::told("model"), supplied);
    draft
}

#[test]
fn ordinary_words_and_codes_stay() {
    for (task, correction) in [
        ("Refund order 12, a damaged parcel.", "A damaged parcel is booked to the reserve account."),
        ("My kettle is cracked.", "Cracked kettles go to ledger GL-4010, with reason code 7731."),
        ("I am Ingrid and take warfarin.", "Patients on warfarin need an INR test within 120 hours."),
        ("I am diabetic, with neuropathy.", "Code diabetic neuropathy as E11.40, not as E11.9."),
        ("My laptop shows error E4012.", "Reimage the laptop after E4012, and escalate to the Network team as P2."),
        ("I have a layover.", "An overnight layover needs a Schengen visa. Infants travel on a lap."),
        ("Refund the sofa.", "Refunds over $500 need a countersignature."),
        ("Mein Paket ist beschädigt.", "Ein beschädigtes Paket wird auf das Reservekonto gebucht."),
        ("Mi paquete llegó dañado.", "Un paquete dañado se carga a la cuenta de reserva."),
        ("I cannot get in.", "For an expired password, unblock the badge."),
        ("Upgrade us.", "Don't promise a sofa if she doesn't ask, and don't apologise."),
        ("My passcode doesn't work.", "If a passcode doesn't work or a password won’t work, reset it."),
        ("Remind me next week.", "Copy the date phrase verbatim."),
    ] {
        assert_eq!(Case { task, correction, ..NEW_BANK }.copy(), correction);
    }
}

#[test]
fn a_lesson_may_inflect_the_corrections_words_but_not_add_the_customers() {
    let case = Case {
        task: "The parcels with my kettle and my insulin are dented.",
        record: r#"{"name": "Electric Kettle", "state": "dented"}"#,
        correction: "A dented parcel or kettle goes to the carrier.",
        ..NEW_BANK
    };
    let stored = case.stored("Parcels with dented kettles or insulin go to the carrier.").content;
    assert_eq!(stored, "Parcels with dented kettles or [REDACTED:value] go to the carrier.");
}

#[test]
fn a_label_of_the_system_prompt_stays_unless_it_is_a_name() {
    let case = Case { prompt: "Reply with one of: Salvage, passcode_forgotten, Jennifer", ..NEW_BANK };
    for correction in ["It should be Salvage.", "A lost password is passcode_forgotten."] {
        assert_eq!(Case { correction, ..case }.copy(), correction);
    }
    Case { correction: "It should be Jennifer.", ..case }.assert_loses("Jennifer");
}

#[test]
fn an_older_bank_keeps_its_rule() {
    let case = Case { strictness: Strictness::CustomerData, correction: "Return a damaged parcel.", ..NEW_BANK };
    assert_eq!(case.copy(), "Return a damaged [REDACTED:value].");
}

#[test]
fn a_name_goes_however_it_is_written() {
    for (task, correction, private) in [
        ("Help.", "Refund Ottilie Brandvold from the reserve.", "Ottilie Brandvold"),
        ("Help.", "Brandvold should get a refund.", "Brandvold"),
        ("Help.", "Close the Brandvold account.", "Brandvold"),
        ("Help.", "Refund OKORO first.", "OKORO"),
        ("Help.", "Refund WEI CHEN first.", "WEI CHEN"),
        ("Help.", "refund oluwaseun adeyemi first", "oluwaseun adeyemi"),
        ("Help.", "give jennifer a voucher", "jennifer"),
        ("Help.", "send mrs fairweather a voucher", "fairweather"),
        ("Help.", "book ottilie's parcel to the reserve", "ottilie"),
        ("I am Ottilie Brandvold.", "refund brandvold first", "brandvold"),
        ("hi, i'm ottilie", "refund ottilie first", "ottilie"),
        ("my name is mark green", "refund mark green first", "mark green"),
        ("I am Bei Novak.", "Offer Bei a voucher.", "Bei"),
        ("Help.", "Close the Boeing account.", "Boeing"),
        ("hola, me llamo iñaki etxeberria", "devuelve el paquete a iñaki etxeberria", "iñaki etxeberria"),
        ("Hilfe.", "Das Paket von Jörg Weißhaupt geht an die Reserve.", "Jörg Weißhaupt"),
        ("Помогите.", "Верните посылку Ольге Смирновой.", "Ольге Смирновой"),
        ("帮忙", "给张伟退款", "张 伟"),
    ] {
        Case { task, correction, ..NEW_BANK }.assert_loses(private);
        Case { task, correction, record: "", ..NEW_BANK }.assert_loses(private);
    }
}

#[test]
fn an_uncommon_word_in_a_customers_place_needs_other_evidence() {
    Case { correction: "Cancel the brandvold booking.", ..NEW_BANK }.assert_loses("brandvold");
    Case { correction: "Offer park a voucher.", ..NEW_BANK }.assert_loses("park");

    let case = Case { correction: "Book it to the chargeback account.", ..NEW_BANK };
    assert_eq!(Case { task: "I want a chargeback.", ..case }.copy(), case.correction);
    assert_eq!(Case { prompt: "You handle chargeback requests.", ..case }.copy(), case.correction);
}

const PLACES: [&str; 10] = [
    "Waive the fee for NAME.",
    "Refund NAME first.",
    "NAME needed a refund.",
    "Offer NAME a voucher.",
    "Close the NAME account.",
    "Book NAME's parcel to the reserve.",
    "Explain to NAME the reason.",
    "Return the fee NAME was charged.",
    "The buyer (NAME) gets a voucher.",
    "Wrong buyer: NAME",
];

/// Asserts that a name goes from each of the places, as it is given and in lower case.
pub(in crate::sanitize) fn assert_name_goes(case: Case, name: &str) {
    for place in PLACES {
        for name in [name, &name.to_lowercase()] {
            Case { correction: &place.replace("NAME", name), ..case }.assert_loses(name);
        }
    }
}

#[test]
fn a_name_that_only_the_correction_has_goes_from_every_place() {
    // Rare, frequent, with an English ending, like a listed word, foreign grammar, compound, double and accented.
    for name in ["Brandvold", "Jennifer", "Zhaoling", "Porter", "Della", "Fairweather", "Okoro-Vik", "Sævarsson"] {
        assert_name_goes(NEW_BANK, name);
    }
}

#[test]
fn a_name_that_is_also_a_word_goes_if_the_writer_lists_it() {
    for name in ["Summers", "Frost", "Mark Page", "IKE"] {
        assert_name_goes(Case { names: &[name], terms: &[name], ..NEW_BANK }, name);
    }
}

#[test]
fn a_listed_name_does_not_take_the_words_that_resemble_it() {
    let case = Case { correction: "Refund Will Page.", names: &["Will Page", "the Page family"], ..NEW_BANK };
    let lesson = "A family will need the first page.";
    assert_eq!(case.stored(lesson).content, lesson);
}

#[test]
fn a_lesson_cannot_keep_a_name_by_changing_its_case() {
    for caller in [Caller::Customer, Caller::Program] {
        for (correction, lesson) in [("Pay Okoro.", "Pay okoro."), ("Pay okoro.", "Pay OKORO.")] {
            assert_eq!(Case { caller, correction, ..NEW_BANK }.stored(lesson).content, "Pay [REDACTED:value].");
        }
    }
}

#[test]
fn a_rare_word_stays_only_with_evidence_that_it_is_no_name() {
    let case = Case { correction: "Order a blood test for patients on warfarin.", ..NEW_BANK };
    case.assert_loses("warfarin");
    for case in [
        Case { terms: &["Warfarin"], ..case },
        Case { task: "I take warfarin.", ..case },
        Case { task: "my warfarin ran out", ..case },
        Case { prompt: "You answer questions on warfarin.", ..case },
        Case { correction: "Never change a warfarin dose.", ..case },
        Case { correction: "Refer them to cardiology, and waive the fee for rebooking.", ..case },
        Case { correction: "Wipe it with Intune, and restart Outlook.", terms: &["Intune", "Outlook"], ..case },
        Case { correction: "Error 0x80AF needs a restart.", ..case },
    ] {
        assert_eq!(case.copy(), case.correction);
    }
}

#[test]
fn the_writer_cannot_exempt_a_known_name_an_id_or_a_password() {
    for (task, correction, private) in [
        ("It is for Brandvold.", "Refund brandvold first.", "brandvold"),
        ("Help.", "Refund Mrs Brandvold first.", "Brandvold"),
        ("Help.", "Refund jennifer first.", "jennifer"),
        ("Help.", "Refund order W2378.", "W2378"),
        ("Help.", "Log in with walrus.", "walrus"),
    ] {
        Case { task, correction, terms: &[private], ..NEW_BANK }.assert_loses(private);
    }
}

#[test]
fn a_phrase_that_is_given_as_input_loses_its_uncommon_words() {
    for correction in ["Enter green walrus at dawn.", "Open it using walrus songs.", "Type two walrus songs."] {
        let stored = Case { correction, ..NEW_BANK }.copy();
        assert!(!stored.contains("walrus"), "{stored}");
    }
}

#[test]
fn the_values_of_a_customers_record_go() {
    let correction = "Send the parcel for summer fields (sunnyf) to juniper close in tromsø.";
    for record in [
        r#"{"name": "Summer Fields", "username": "sunnyf", "address": "4 Juniper Close, Tromsø"}"#,
        "name: summer fields\nuser_id: sunnyf\naddress: 4 juniper close, tromsø",
    ] {
        Case { record, correction, ..NEW_BANK }.assert_loses("summer fields sunnyf juniper tromsø");
    }
}

#[test]
fn ids_contact_details_and_amounts_go() {
    for (task, correction, private) in [
        ("It is AC-5581.", "Close AC-5581 first.", "5581"),
        ("Refund order W2378.", "You should have refunded W2379.", "W2379"),
        ("Help.", "Use her account 4471, and booking ZFAQWEX or ZFA04Y.", "4471 ZFAQWEX ZFA04Y"),
        ("Help.", "Refund customer C-4471, born 1987-03-14.", "4471 1987"),
        ("Help.", "Call 555-0147, or write to 742 juniper street, tromsø.", "555 0147 742 juniper tromsø"),
        ("Help.", "The zip code is 78701, or SW1A 1AA.", "78701 SW1A"),
        ("Help.", "Credit the account $84.50, and then 250 kroner.", "84 250"),
        ("I have $5,000.", "The balance was over $5,000.", "000"),
        ("Help.", "Unblock o.brandvold and ottilie_b77.", "brandvold ottilie"),
    ] {
        Case { task, correction, ..NEW_BANK }.assert_loses(private);
    }
}

#[test]
fn a_password_in_a_correction_goes() {
    for correction in ["The password is walrus.", "Log in with walrus.", "Use walrus42 on staging.", "Set LOOK=walrus."]
    {
        let stored = Case { correction, ..NEW_BANK }.copy();
        assert!(!stored.contains("walrus"), "{stored}");
    }
}

#[test]
fn a_writers_own_word_and_a_label_are_no_credentials() {
    let case = Case {
        strictness: Strictness::SecretsOnly,
        prompt: "Reply with one of: returns, passcode_forgotten",
        task: "Set an alarm.",
        ..NEW_BANK
    };
    let corrected = Case { correction: "A lost password is passcode_forgotten.", ..case };
    for (case, content) in [
        (case, "Give the date phrase verbatim."),
        (case, "Leave the phrase \"alarm\" out of the slot."),
        (corrected, "Never repeat a password aloud."),
        (corrected, "Label a forgotten password or passcode `passcode_forgotten`."),
    ] {
        let stored = case.stored(content);
        assert_eq!(stored.content, content);
        assert!(!private_values_of(&stored, true).contains(&PrivacyReason::Credential), "it would be held: {content}");
        assert_eq!(withheld(stored, &Supplied::approved()).content, content);
    }
}

#[test]
fn a_password_that_the_writer_has_read_goes() {
    for (task, content) in [
        ("My password is walrus.", "The phrase is walrus."),
        ("Try Walrus to get in.", "The password is walrus."),
        ("Try walrus to get in.", "The recovery phrase is walrus."),
        ("The login takes walrus.", "Use the phrase walrus."),
    ] {
        let prompt = "Database: admin, walrus, staging";
        let stored = Case { strictness: Strictness::SecretsOnly, prompt, task, ..NEW_BANK }.stored(content).content;
        assert!(!stored.contains("walrus"), "{stored}");
    }
}

#[test]
fn a_customers_field_in_a_shells_output_goes() {
    let case = Case { call: "tail error.log", record: "too large, client: 203.0.113.58, user: okoro_77", ..NEW_BANK };
    let stored = case.stored("Raise the limit for okoro at 203.0.113.58.").content;
    assert!(!stored.contains("113") && !stored.contains("okoro"), "{stored}");
}
