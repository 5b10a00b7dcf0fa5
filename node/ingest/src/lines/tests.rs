use super::*;

/// The stored text of a rewrite whose lines with `!` are withheld, and each of those with its place.
fn withhold<'a>(old: &'a str, new: &'a str) -> (String, Vec<(&'a str, LinePosition)>) {
    let rewrite = Rewrite { new: new.lines().collect(), old: old.lines().collect(), moved: Vec::new() };
    let withheld = Vec::from_iter((0..rewrite.new.len()).filter(|at| rewrite.new[*at].contains('!')));
    let (text, places) = rewrite.without(&withheld);
    (text, withheld.iter().map(|at| rewrite.new[*at].trim()).zip(places).collect())
}

#[test]
fn a_withheld_line_leaves_the_lines_that_it_replaces() {
    for (old, new, stored) in [
        ("Open it\nCheck the depot", "Open it\nCheck the depot Vrantik!", "Open it\nCheck the depot"),
        ("Open it\nCheck the depot\nShip", "Open it\nAsk Vrantik!\nShip", "Open it\nCheck the depot\nShip"),
        ("Check the depot\nOpen it", "Open it\nCheck the depot Vrantik!", "Open it\nCheck the depot"),
        ("Weigh parcels\nLabel boxes", "Weigh parcels and label boxes!", "Weigh parcels\nLabel boxes"),
        ("1. Check the depot", "1. Open it\n2. Check the depot Vrantik!", "1. Open it\n2. Check the depot"),
        ("1. Open it\n2. Ship", "1. Open it\n2. Ask Vrantik!\n3. Ship", "1. Open it\n3. Ship"),
        ("Ship it by road", "Ask Vrantik!\nShip it by rail", "Ship it by rail"),
    ] {
        assert_eq!(withhold(old, new).0, stored);
    }
}

#[test]
fn lines_that_are_approved_in_any_order_give_the_written_text() {
    let written = "First!\nSecond!\nOpen it\n  - Third!\nCheck the depot Vrantik!\nShip";
    let (base, lines) = withhold("Open it\nCheck the depot\nShip", written);
    for code in 0..24 {
        let mut left = lines.clone();
        let mut rest = code;
        let mut text = base.clone();
        while !left.is_empty() {
            let count = left.len();
            let (line, place) = left.remove(rest % count);
            rest /= count;
            text = place.insert(line, &base, &text).text;
        }
        assert_eq!(text, written, "order {code}");
    }
}

#[test]
fn an_approved_line_finds_its_place_in_a_later_version() {
    let (base, lines) = withhold("Open it\nCheck the depot\nShip", "Open it\nCheck the depot Vrantik!\nShip");
    let (line, place) = &lines[0];
    for (current, expected) in [
        ("Pay\nOpen it\nCheck the depot first\nShip", "Pay\nOpen it\nCheck the depot Vrantik!\nShip"),
        ("Pay\nOpen it\nShip", "Pay\nOpen it\nCheck the depot Vrantik!\nShip"),
        ("Open it\nWeigh parcels\nShip", "Open it\nWeigh parcels\nCheck the depot Vrantik!\nShip"),
        ("Check the depot Vrantik!\nShip", "Check the depot Vrantik!\nShip"),
    ] {
        assert_eq!(place.insert(line, &base, current).text, expected);
    }
}
