use super::*;

/// One page in each notation. `ID` stands for the ids' first digits, and `COUNT` for a message.
const NOTATIONS: [&str; 3] = [
    "[ID1] link 'Loans', visible, url='/a'\n\tStaticText 'Loans'\n[ID2] textbox 'Title' value='atlas', focused\n\
     [ID3] paragraph ''\n\tStaticText 'COUNT'\n\t\tInlineTextBox 'COUNT'\n[ID4] row ''\n\t[ID5] cell '51'\n\
     \t[ID6] cell '5'\n[ID7] button 'Renew', disabled=True, expanded=False\n",
    "- link \"Loans\" [ref=ID1] [cursor=pointer]:\n  - /url: /a\n- textbox \"Title\" [active] [ref=ID2]: atlas\n\
     - paragraph [ref=ID3]: COUNT\n- row [ref=ID4]:\n  - cell \"51\" [ref=ID5]\n  - cell \"5\" [ref=ID6]\n\
     - button \"Renew\" [disabled] [ref=ID7]\n",
    "*[ID1]<a />\n\tLoans\n|SHADOW(open)|[ID2]<input name=q aria-label=Title value=atlas />\nCOUNT\n[ID4]<tr />\n\
     \t[ID5]<td />\n\t\t51\n\t5\n[ID7]<button disabled=true>Renew</button>\n",
];

fn page(text: &str) -> Page {
    Page::find(text).unwrap().0
}

#[test]
fn every_notation_gives_the_same_page_and_the_same_change() {
    for notation in NOTATIONS {
        let tree = notation.replace("ID", "1").replace("COUNT", "9 found");
        let prompt = format!("# Found\n[11] <button> \"Go\"\n# Page\n{tree}# Steps\n[12] link 'Back'");
        let (first, place) = Page::find(&prompt).unwrap();
        assert_eq!(prompt[place], tree);
        assert_eq!(
            first.change_from(None),
            "The page shows:\nlink 'Loans'\ntextbox 'Title' with atlas\n9 found\n51 | 5\nbutton 'Renew', disabled"
        );
        let renumbered = page(&notation.replace("ID", "2").replace("COUNT", "0 found"));
        assert_eq!(renumbered.change_from(Some(&first)), "New on the page:\n0 found");
        assert_eq!(first.change_from(Some(&first)), "The page's elements are as before.");
    }
}

#[test]
fn citations_logs_and_lists_are_no_page() {
    for text in [
        "[1] Smith 'On kilns', 1990",
        "[12] <https://example.com>",
        "[2] link is down",
        "- button \"Save\" is too small [see 3]",
        "uid=1000 gid=1000",
        "[é1]<é\n|[\n[1] a '\\",
    ] {
        assert!(Page::find(text).is_none(), "{text}");
    }
}

#[test]
fn a_long_menu_is_cut_and_the_text_within_it_stays() {
    let links = |ids: Range<u32>| ids.map(|id| format!("[{id}] link 'Shelf {id}'\n")).collect::<String>();
    let shown = page(&format!("{}Nothing matches\n{}", links(0..200), links(200..400))).change_from(None);
    assert!(shown.contains("(194 more links)\nlink 'Shelf 199'\nNothing matches\n") && shown.len() < 400, "{shown}");
}

#[test]
fn an_action_gets_the_label_and_can_lose_the_id() {
    let page = page("[7] link 'Loans'\n[8] button ''");
    for (action, named, portable) in [
        ("click('7')", "click('7')  # link 'Loans'", Some("click(<link 'Loans'>)")),
        ("type [7] [atlas]", "type [7] [atlas]  # link 'Loans'", Some("type [<link 'Loans'>] [atlas]")),
        (
            r#"click {"index":7}"#,
            r#"click {"element":"link 'Loans'","index":7}"#,
            Some(r#"click {"element":"link 'Loans'"}"#),
        ),
        ("click('8')", "click('8')  # button", None),
        ("click('9')", "click('9')", None),
    ] {
        assert_eq!((page.named(action).as_str(), by_label(named).as_deref()), (named, portable));
    }
    for action in [
        "report('7')",
        "Type (C13)",
        "input[0]",
        "check_status(200)  # expects 'ok'",
        r#"get_order {"id":7}"#,
        r#"check_stock {"id":70}"#,
        r##"click {"target":"#a1"}"##,
    ] {
        assert_eq!(by_label(&page.named(action)).as_deref(), Some(action));
    }
    assert_eq!(by_label(r#"computer {"input":[{"type":"click","x":3,"y":4}]}"#), None);
}

#[test]
fn a_password_field_shows_no_value_and_marks_what_is_typed() {
    let page = page("[1]<input type=password name=kennwort value=moss />\n[2]<input name=user />");
    assert!(!page.change_from(None).contains("moss"));
    for action in [
        "fill('1', value='moss')",
        "type [1] [moss] [0]",
        r#"input {"index":1,"text":"moss"}"#,
        r##"fill("#pwd", "moss")"##,
    ] {
        assert_eq!(typed_passwords(&page.named(action)), ["moss"], "{action}");
        assert_eq!(passwords_typed_into(&page.password_fields(), action), ["moss"], "{action}");
    }
    assert!(typed_passwords(&page.named("fill('2', 'forgot my password')")).is_empty());
}
