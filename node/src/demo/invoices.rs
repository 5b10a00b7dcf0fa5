//! The demo's synthetic cases: invoices, each with the account that its grader expects.
//!
//! A supplier has a usual account, which its name does not reveal. Every run generates the same invoices.

use std::{collections::BTreeMap, ops::Range};

const USUAL_ACCOUNTS: [&str; 6] = ["Materials", "Repairs", "Transport", "Catering", "Printing", "Security"];
/// The account of large invoices. No generated invoice has it.
pub(super) const CAPITAL: &str = "Capital";
const SUPPLIERS: [&str; 30] = [
    "Alder", "Aspen", "Birch", "Bramble", "Cedar", "Clover", "Damson", "Dunlin", "Egret", "Fennel", "Finch", "Gorse",
    "Hazel", "Heron", "Juniper", "Kestrel", "Larkspur", "Maple", "Nettle", "Osprey", "Plover", "Quince", "Rowan",
    "Sorrel", "Teasel", "Thistle", "Vetch", "Willow", "Wren", "Yarrow",
];
/// One invoice in this many gets a random account, so that no memory can get every answer right.
const EXCEPTION_RATE: usize = 10;
const AMOUNTS: Range<usize> = 20..500;

pub(super) struct Invoice {
    pub supplier: &'static str,
    pub amount: usize,
    pub expected: &'static str,
}

impl Invoice {
    pub(super) fn generate(number: usize) -> Self {
        let draw = |property: &str, choices: usize| {
            let [low, high, ..] = *blake3::hash(format!("{property} {number}").as_bytes()).as_bytes();
            usize::from(u16::from_le_bytes([low, high])) % choices
        };
        let supplier = draw("supplier", SUPPLIERS.len());
        let is_exception = draw("exception", EXCEPTION_RATE) == 0;
        let account = if is_exception { draw("account", USUAL_ACCOUNTS.len()) } else { usual_account(supplier) };
        Self {
            supplier: SUPPLIERS[supplier],
            amount: AMOUNTS.start + draw("amount", AMOUNTS.len()),
            expected: USUAL_ACCOUNTS[account],
        }
    }

    pub(super) fn task(&self) -> String {
        format!("Invoice from {} Ltd, amount {}", self.supplier, self.amount)
    }
}

/// A third of the suppliers share the first account, so the commonest answer is a fair guess.
fn usual_account(supplier: usize) -> usize {
    if supplier.is_multiple_of(3) { 0 } else { 1 + supplier % (USUAL_ACCOUNTS.len() - 1) }
}

pub(super) fn accounts() -> impl Iterator<Item = &'static str> {
    USUAL_ACCOUNTS.into_iter().chain([CAPITAL])
}

pub(super) fn commonest_account(invoices: &[Invoice]) -> &'static str {
    let mut counts = BTreeMap::<&'static str, usize>::new();
    for invoice in invoices {
        *counts.entry(invoice.expected).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map_or(USUAL_ACCOUNTS[0], |(account, _)| account)
}
