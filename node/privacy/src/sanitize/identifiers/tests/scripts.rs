//! Tests redaction in other scripts and languages than English. All people and secrets are invented.

use super::{FLEET, assert_keeps};
use crate::{
    mask_prompt,
    sanitize::{Strictness, correction::tests::Case, placeholder},
};

struct Language {
    name: &'static str,
    /// In both, `_` stands for a customer's detail.
    request: &'static str,
    careless: &'static str,
    rule: &'static str,
    /// The word that the rule shares with the request.
    noun: &'static str,
}

const LANGUAGES: [Language; 9] = [
    Language {
        name: "司徒婉晴",
        request: "我是_，如果可以，改我的发票。",
        careless: "客户_欠费时不要续订。",
        rule: "如果发票已经寄出，只有财务部可以修改。",
        noun: "发票",
    },
    Language {
        name: "田中",
        request: "_と申します。請求書をください。",
        careless: "顧客_には返金しない。",
        rule: "送付済みの請求書は経理部が修正する。",
        noun: "請求書",
    },
    Language {
        name: "김민수",
        request: "저는 _입니다. 청구서를 주세요.",
        careless: "고객 _에게는 환불하지 않는다.",
        rule: "이미 발송된 청구서는 재무팀이 수정한다.",
        noun: "청구서",
    },
    Language {
        name: "สมศักดิ์",
        request: "ผมชื่อ_ขอใบแจ้งหนี้",
        careless: "อย่าคืนเงินให้_อีก",
        rule: "ใบแจ้งหนี้ที่ส่งแล้วต้องให้ฝ่ายการเงินแก้ไข",
        noun: "ใบแจ้งหนี้",
    },
    Language {
        name: "خالد",
        request: "أنا _ وهناك خطأ في الفاتورة",
        careless: "لا ترد المبلغ ل_ أبدا",
        rule: "تعدل الفاتورة المرسلة في قسم المالية",
        noun: "فاتورة",
    },
    Language {
        name: "דנה",
        request: "שמי _ ואני רוצה את החשבונית",
        careless: "אין להחזיר כסף ל_ היום",
        rule: "רק מחלקת הכספים מתקנת את החשבונית",
        noun: "חשבונית",
    },
    Language {
        name: "लक्ष्मी",
        request: "मैं _ हूँ और चालान गलत है।",
        careless: "ग्राहक _ को पैसे न लौटाएँ।",
        rule: "भेजा गया चालान वित्त विभाग बदलता है।",
        noun: "चालान",
    },
    Language {
        name: "Смирнова",
        request: "Меня зовут _, исправьте счёт.",
        careless: "Клиент _ не получает возврат.",
        rule: "Отправленный счёт исправляет бухгалтерия.",
        noun: "счёт",
    },
    Language {
        name: "Weißhaupt",
        request: "Hier ist _ wegen der Rechnung.",
        careless: "Keine Zahlung an _ senden.",
        rule: "Bei Zahlungsverzug geht die Rechnung an die Buchhaltung.",
        noun: "Zahlungsverzug",
    },
];

fn assert_loses(case: Case, lesson: &str, private: &str) {
    let stored = case.stored(&lesson.replace('_', private)).content;
    assert!(placeholder::occurs_in(&stored) && !stored.contains(private), "{private}: {stored}");
}

#[test]
fn an_ordinary_rule_needs_only_its_noun_cleared() {
    for Language { name, request, rule, noun, .. } in LANGUAGES {
        assert_keeps(Case { task: &request.replace('_', name), correction: rule, terms: &[noun], ..FLEET }, rule);
    }
}

#[test]
fn a_name_goes_wherever_the_run_or_the_writer_gives_it() {
    for Language { name, request, careless, .. } in LANGUAGES {
        let request = &request.replace('_', name);
        let case = Case { correction: &careless.replace('_', name), ..FLEET };
        assert_loses(Case { task: request, ..case }, careless, name);
        assert_loses(Case { prompt: request, ..case }, careless, name);
        assert_loses(Case { record: &format!(r#"{{"姓名": "{name}"}}"#), ..case }, careless, name);

        let cleared = Case { terms: &[name], ..case };
        assert_loses(Case { record: &format!(r#"{{"customer_name": "{name}"}}"#), ..cleared }, careless, name);
        assert_loses(Case { names: &[name], ..cleared }, careless, name);
    }
}

#[test]
fn another_form_or_a_part_of_a_name_goes() {
    for (name, lesson, form) in [
        ("司徒婉晴", "先给_退款。", "婉晴"),
        ("김민수", "_님에게 환불한다.", "민수"),
        ("ﾔﾏﾀﾞ", "_に返金する。", "ヤマダ"),
        ("مُحَمَّد", "اتصل ب_ اليوم", "محمد"),
        ("Ольга Смирнова", "Верните посылку _.", "Ольге"),
        ("Ольга Смирнова", "_ нужен возврат.", "Смирновой"),
        ("Brandvold", "先给_退款。", "Ｂｒａｎｄｖｏｌｄ"),
    ] {
        assert_loses(Case { record: &format!(r#"{{"customer_name": "{name}"}}"#), ..FLEET }, lesson, form);
    }
    assert_loses(Case { task: "我的账号是zhaoqiwen", ..FLEET }, "先给_退款。", "zhaoqiwen");
}

#[test]
fn an_id_goes_in_any_digits_and_beside_any_word() {
    for Language { request, careless, .. } in LANGUAGES {
        for id in ["6047193", "６０４７１９３", "٦٠٤٧١٩٣", "६०४७१९३", "๖๐๔๗๑๙๓"]
        {
            for strictness in [Strictness::Identifiers, Strictness::CustomerData] {
                let case = Case { strictness, ..FLEET };
                assert_loses(Case { record: r#"{"customer_id": "6047193"}"#, terms: &[id], ..case }, careless, id);
                assert_loses(Case { task: &request.replace('_', id), ..case }, careless, "6047193");
            }
        }
    }
    Case { correction: "先给订单W2378退款。", ..FLEET }.assert_loses("W2378");
}

#[test]
fn a_date_of_birth_goes_in_any_format() {
    for date in ["1985年3月2日", "１９８５年３月２日", "1985년 3월 2일", "02.03.1985", "١٩٨٥/٣/٢"]
    {
        assert_loses(
            Case { record: r#"{"birth_date": "1985-03-02"}"#, terms: &[date], ..FLEET },
            "_出生的免费。",
            date,
        );
        assert_loses(Case { task: "我生于1985年3月2日", ..FLEET }, "_出生的免费。", date);
    }
}

#[test]
fn the_writer_can_clear_ordinary_words_that_stand_in_or_like_a_name() {
    let record = r#"{"customer_name": "顺达物流有限公司", "owner": "财务部", "limit": 5200}"#;
    assert_keeps(Case { record, terms: &["物流公司", "财务部", "5200元"], ..FLEET }, "物流公司超过5200元时找财务部。");
    let task = "Ich bin unzufrieden. Ich war am Schalter. Ich bin Rentner.";
    assert_keeps(
        Case { task, terms: &["unzufrieden", "Schalter", "Rentner"], ..FLEET },
        "Ist ein Rentner unzufrieden, hilft der Schalter.",
    );
}

#[test]
fn a_status_and_a_label_of_the_system_prompt_need_no_clearance() {
    for key in ["receipt_verification_status", "password_status", "authStatus"] {
        for status in ["Flagged", "Zahlungsverzug", "已冻结"] {
            let record = &format!(r#"{{"{key}": "{status}"}}"#);
            assert_keeps(Case { record, ..FLEET }, &format!("Refuse a claim that is {status}."));
        }
    }
    let correction = "It is Dunning Waiver.";
    for prompt in ["Reply with one of: Dunning Waiver, Refund", "Antworten: Done, Dunning Waiver, Storno"] {
        assert_keeps(Case { prompt, correction, record: "", ..FLEET }, "A late payer gets Dunning Waiver.");
    }
}

#[test]
fn a_long_german_word_is_not_masked_but_random_letters_are() {
    let is_masked = |word: &str| !mask_prompt(&mut format!(r#"Es gilt {word}. {{"art": "{word}"}}"#)).is_empty();
    for word in ["Zahlungsverzug", "Abschlagszahlung", "ZAHLUNGSVERZUG", "zuzahlungspflichtig", "30-Tage-Frist"] {
        assert!(!is_masked(word), "{word}");
    }
    for word in ["qzvkwjhxbnrtplmd", "Qzvkwjhxbnrtplmd", "Xkqeuzvaiwopbtr", "Blue-Heron-42"] {
        assert!(is_masked(word), "{word}");
    }
}

#[test]
fn a_name_goes_although_its_end_and_the_next_character_spell_a_word() {
    assert_loses(Case { task: "我叫陈来，水壶漏水。", ..FLEET }, "_自动退款。", "陈来");
}

#[test]
fn random_letters_need_clearance_in_a_foreign_sentence() {
    let case = Case { task: "Use wbatkuvpozgefmid there.", ..FLEET };
    assert_loses(case, "Man muss sich mit _ im Portal anmelden.", "wbatkuvpozgefmid");
}
