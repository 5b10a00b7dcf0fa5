//! A scripted agent that books invoices, and its grader. The agent reads only its task and what Folklore adds to it.

use serde_json::json;

use super::{
    Step,
    invoices::{CAPITAL, Invoice, accounts},
    site::Site,
};

/// The only rule that the agent can read.
pub(super) const RULE: &str = "Book an amount of 800 or more to Capital, whatever the supplier.";
const RULE_LIMIT: usize = 800;

/// Follows the rule if it applies, and otherwise the first precedent.
pub(super) struct Clerk {
    /// Its answer without either.
    pub default_account: &'static str,
}

/// The agent's answer for one invoice.
pub(super) struct Booking<'a> {
    pub invoice: &'a Invoice,
    /// The line of Folklore's block that the agent has followed.
    pub advice: Option<String>,
    account: &'static str,
}

impl Booking<'_> {
    pub(super) fn is_right(&self) -> bool {
        self.account == self.invoice.expected
    }

    /// The task, the advice and the answer, for the narration.
    pub(super) fn transcript(&self) -> String {
        let mut lines = vec![format!("   task: {}", self.invoice.task())];
        if let Some(advice) = &self.advice {
            lines.push(format!("   folklore {advice}"));
        }
        let grade = if self.is_right() { "right".into() } else { format!("wrong, expected {}", self.invoice.expected) };
        lines.push(format!("   agent: {} ({grade})", self.account));
        lines.join("\n")
    }
}

impl Clerk {
    /// Books an invoice in a run, and sends the grade.
    pub(super) async fn work<'a>(&self, site: &Site, invoice: &'a Invoice) -> Step<Booking<'a>> {
        let task = invoice.task();
        let run = site.begin(&json!({"task": task, "system_prompt": system_prompt()})).await?;
        let given = site.context(&json!({"query": task, "run": run})).await?;
        let booking = self.decide(invoice, &given.text);
        let action = format!("respond: {}", booking.account);
        site.send("step", &json!({"run": run, "n": 1, "action": action, "observation": ""})).await?;
        let grade = if booking.is_right() {
            json!({"run": run, "outcome": "success"})
        } else {
            json!({"run": run, "outcome": "failure", "expected": invoice.expected})
        };
        site.send("end", &grade).await?;
        Ok(booking)
    }

    /// Books an invoice without recording a run, so that the site cannot learn from it.
    pub(super) async fn test<'a>(&self, site: &Site, invoice: &'a Invoice) -> Step<Booking<'a>> {
        let task = invoice.task();
        let key = format!("{}-{}", invoice.supplier, invoice.amount);
        let run = json!({"key": key, "begin": {"task": task}, "system_prompt": system_prompt()});
        let given = site.context(&json!({"query": task, "upcoming_run": run})).await?;
        Ok(self.decide(invoice, &given.text))
    }

    fn decide<'a>(&self, invoice: &'a Invoice, block: &str) -> Booking<'a> {
        let mut choice = first_precedent(block);
        if invoice.amount >= RULE_LIMIT
            && let Some(rule) = block.lines().find(|line| line.contains(RULE))
        {
            choice = Some((rule, CAPITAL));
        }
        match choice {
            Some((advice, account)) => Booking { invoice, advice: Some(advice.to_owned()), account },
            None => Booking { invoice, advice: None, account: self.default_account },
        }
    }
}

/// Precedents name an answer from its first case on only if the system prompt lists it.
fn system_prompt() -> String {
    format!("You book invoices. Reply with the account alone, one of: {}.", Vec::from_iter(accounts()).join("; "))
}

/// The line, such as `| Birch: Repairs 3; Printing 1`, and its first account.
fn first_precedent(block: &str) -> Option<(&str, &'static str)> {
    let (_, precedents) = block.split_once("BEGIN FOLKLORE (precedents")?;
    let line = precedents.lines().nth(1)?;
    let account = line.split(' ').find_map(|word| accounts().find(|account| *account == word))?;
    Some((line, account))
}
