//! Tests what a lesson keeps in a new fleet. All people and secrets are invented.

mod scripts;

use crate::sanitize::{
    Strictness,
    correction::tests::{Case, NEW_BANK, assert_name_goes},
    placeholder,
};

const FLEET: Case = Case { strictness: Strictness::Identifiers, ..NEW_BANK };

fn assert_keeps(case: Case, lesson: &str) {
    assert_eq!(case.stored(lesson).content, lesson);
}

fn assert_loses(case: Case, private: &str) {
    let stored = case.stored(&format!("Use the reserve for {private} first.")).content;
    assert_eq!(placeholder::replace_all(&stored, "_"), "Use the reserve for _ first.", "{private}");
}

#[test]
fn ordinary_words_fields_choices_and_codes_need_no_clearance() {
    let case = Case {
        task: r#"Make the shortlist for the celebration. Reply as {"step": "gentle_nudge|bailiff_referral"}"#,
        record: r#"{"payroll_status": "Approved", "terms": "EXW", "ledger": "TRUST_ESCROW", "error_code": 4711}"#,
        correction: "It goes to GL-4010.",
        ..FLEET
    };
    assert_keeps(case, "A celebration shortlist gets `bailiff_referral` if payroll is Approved.");
    assert_keeps(case, "After 4711, book EXW goods to `TRUST_ESCROW` and GL-4010.");
}

#[test]
fn a_pages_labels_stay_unless_they_name_the_customer() {
    let case = Case {
        task: "Count the invoices of Green Valley.",
        record: "[2] button 'Refine Results'\n[3] link 'Order History'\n[4] link 'Green Valley'\n[5] cell 'Tarnside Kennels'",
        ..FLEET
    };
    assert_keeps(case, "Open Order History, and press Refine Results.");
    assert_loses(case, "Green Valley");
    assert_loses(case, "Tarnside Kennels");
}

#[test]
fn the_writer_decides_about_rare_words_and_numbers() {
    let case = Case {
        task: "Move my savings to a Roth plan. I take warfarin.",
        record: r#"{"limit": 7250.0, "stage": "Closed Won"}"#,
        correction: "退款之前检查余额",
        ..FLEET
    };
    for word in ["Roth", "warfarin", "7,250", "Closed Won", "检查余额"] {
        assert_loses(case, word);
        assert_keeps(Case { terms: &[word], ..case }, &format!("Use the reserve for {word} first."));
    }
}

#[test]
fn the_writer_cannot_clear_a_name_an_id_or_a_contact_detail() {
    let case = Case {
        prompt: "You serve Mrs Thornquist today.",
        task: "I am Summer Okoro. Please refund order W2378, and ring 020 7946 0958.",
        record: r#"{"holder_name": "Mark Wenlock", "policy_id": "PL-550871", "account_id": "acct_atlas_grid",
            "user": "sunnyf", "address": "4 Juniper Close, Tromsø", "zip": "78701", "patient": "张伟"}"#,
        ..FLEET
    };
    let names = ["Thornquist", "Summer", "summer", "OKORO", "wenlock", "mark_wenlock", "MarkWenlock", "张伟"];
    let ids = ["W2378", "w2378", "PL-550871", "550871", "acct_atlas_grid", "sunnyf"];
    let contacts = ["020 7946 0958", "Juniper Close", "tromsø", "78701"];
    for private in names.into_iter().chain(ids).chain(contacts) {
        assert_loses(Case { terms: &[private], ..case }, private);
    }
}

#[test]
fn a_name_does_not_take_the_everyday_use_of_its_words() {
    let case = Case { record: r#"{"customer_name": "Mark Price", "unit_price": 4, "plan": "Price Saver"}"#, ..FLEET };
    assert_keeps(case, "Mark the order, and compare price and `unit_price`.");
    assert_keeps(Case { record: r#"{"customer_name": "Tarnside Finance"}"#, ..FLEET }, "Read `finance/reports` first.");
    assert_keeps(Case { terms: &["Price Saver"], ..case }, "Never offer Price Saver twice.");
}

#[test]
fn a_name_that_only_the_correction_has_goes_from_every_place() {
    for name in ["Brandvold", "Jennifer", "Zhaoling", "Porter", "Della", "Fairweather", "Okoro-Vik", "Sævarsson"] {
        assert_name_goes(FLEET, name);
    }
    for name in ["Summers", "Frost", "Mark Page", "IKE"] {
        assert_name_goes(Case { names: &[name], terms: &[name], ..FLEET }, name);
    }
}

#[test]
fn a_password_goes() {
    for correction in ["The password is walrus.", "Log in with walrus.", "Enter green walrus at dawn."] {
        Case { correction, terms: &["walrus"], ..FLEET }.assert_loses("walrus");
    }
    for (correction, secret) in [("Use walrus42 on staging.", "walrus"), ("Try copper-lantern-drift.", "lantern")] {
        Case { correction, ..FLEET }.assert_loses(secret);
    }
}

#[test]
fn a_field_is_no_credential_just_because_it_is_called_a_key_or_a_phrase() {
    for field in ["subject_key", "dedupeKey", "key", "search_phrase", "phrase", "key_phrase"] {
        let correction = format!(r#"{{"{field}": "badge:visitor"}}"#);
        assert_keeps(Case { correction: &correction, ..FLEET }, "Join the words badge and visitor.");
        assert_keeps(Case { correction: &correction, strictness: Strictness::SecretsOnly, ..FLEET }, &correction);
    }
    for (field, secret) in [("api_key", "walrus"), ("recovery_phrase", "walrus"), ("maps_key", "Xc4Ns7Ew1Pg6")] {
        let correction = format!(r#"{{"{field}": "{secret}"}}"#);
        Case { correction: &correction, terms: &[secret], ..FLEET }.assert_loses(secret);
    }
}

#[test]
fn a_table_and_markup_give_names_and_ids_as_a_field_does() {
    for record in [
        "customer,order_id,state\nRose Hill,K88213,open",
        "| Customer | Order ID |\n| --- | --- |\n| Rose Hill | K88213 |",
        "<order><customer>Rose Hill</customer><id>K88213</id></order>",
    ] {
        for private in ["Rose Hill", "K88213"] {
            assert_loses(Case { record, terms: &[private], ..FLEET }, private);
        }
    }
}

#[test]
fn a_handle_a_plate_and_a_name_in_lower_case_go() {
    let case = Case { task: "@ridewithotter: I drive ZZ70 OTP.", record: r#"{"name": "river stone"}"#, ..FLEET };
    for private in ["ridewithotter", "ZZ70 OTP", "river stone"] {
        assert!(!case.stored(&format!("Waive it for {private}.")).content.contains(private), "{private}");
    }
}

#[test]
fn the_writer_can_clear_a_team_that_owns_a_record_but_not_a_person() {
    let record = r#"[{"owner": "Account Management"}, {"owner": "Ottilie Brandvold"}]"#;
    let case = Case { record, terms: &["Account Management", "Brandvold"], ..FLEET };
    assert_keeps(case, "Send it to Account Management.");
    assert_loses(case, "Brandvold");
}

#[test]
fn the_writer_cannot_clear_another_spelling_or_another_place_of_a_customers_detail() {
    for (task, record, private) in [
        ("Help.", r#"{"customer_name": "Bj\u00f8rn Okoro"}"#, "Bjørn"),
        ("Help.", r#"{"customer_name": "José Brandvöld"}"#, "Brandvolds"),
        ("Help.", r#"{"customer": {"id": 7, "name": "Summer Brown"}}"#, "Summer Brown"),
        ("Help.", r#"{"name": "Ottilie Brandvold"}"#, "Brandvold"),
        ("Help.", "Customer 'Summer Brown' not found", "Summer Brown"),
        ("Help.", r#"{"user_id": "auth0|48213977"}"#, "48213977"),
        ("Help.", r#"{"account_no": "48213977"}"#, "48213977"),
        ("My username is happy_river.", "ok", "happy_river"),
        ("Ring me on 91 23 45 67.", "ok", "91 23 45 67"),
    ] {
        assert_loses(Case { task, record, terms: &[private], ..FLEET }, private);
    }
}

#[test]
fn the_writer_can_clear_a_choice_a_count_or_a_format_in_an_identifying_field() {
    let record = r#"{"contact": "SMS", "plan_id": "premium_plus", "employees": 2500, "dob": "YYYY-MM-DD"}"#;
    for word in ["SMS", "premium_plus", "2500", "YYYY-MM-DD"] {
        assert_keeps(Case { record, terms: &[word], ..FLEET }, &format!("Use {word} first."));
    }
}

#[test]
fn a_link_a_user_name_and_a_labelled_id_go() {
    for (task, private) in [
        ("See https://files.example.com/p/7kq2w", "7kq2w"),
        ("my tag is zZ_dampcrumpet_Zz", "dampcrumpet"),
        ("pls renew everything, im folasade tarnwick", "folasade"),
        ("It is tenant 7c41e09b-52bd-4e08-9a61-c07d2e84b5f3", "7c41e09b"),
    ] {
        let stored = Case { task, ..FLEET }.stored(&format!("Waive the fee for this: {task}")).content;
        assert!(!stored.contains(private), "{stored}");
    }
}
