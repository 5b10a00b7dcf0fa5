//! `folklore bank policy`.

use clap::{
    Args, Command,
    builder::{BoolishValueParser, TypedValueParser},
};
use folklore_api::{ApiResult, BankChange, BankPolicy, BankRequest, PolicyUpdate};

use super::members::consequences;
use crate::cli::{
    Context,
    words::{bank_label, fields, whole_bank},
};

/// Stands for an empty list.
const NONE: &str = "none";
const POOLED: &str = "on: every member can read users' messages, answers and tool arguments from the sites that agree";

/// A value of `--customer-data`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum CustomerDataRule {
    Strict,
    Identifiers,
    SecretsOnly,
}

impl CustomerDataRule {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        match BoolishValueParser::new().parse_ref(&Command::default(), None, text.as_ref()) {
            Ok(true) => Ok(Self::Strict),
            Ok(false) => Ok(Self::SecretsOnly),
            Err(_) if text.eq_ignore_ascii_case("identifiers") => Ok(Self::Identifiers),
            Err(_) => Err("choose yes, identifiers or no"),
        }
    }

    /// The update that sets a rule, and nothing else.
    pub fn update(rule: Option<Self>) -> PolicyUpdate {
        match rule {
            Some(Self::Identifiers) => PolicyUpdate { identifiers_only: Some(true), ..PolicyUpdate::default() },
            _ => PolicyUpdate { customer_data: rule.map(|rule| rule == Self::Strict), ..PolicyUpdate::default() },
        }
    }
}

#[derive(Debug, Args)]
pub(in crate::cli) struct PolicyArgs {
    /// Name or id of the bank [default: the default bank]
    bank: Option<String>,
    /// What the bank is about, in one line. A public bank's page starts with it
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Admit new keys only by invitation, and keep the known members
    #[arg(long, conflicts_with = "open")]
    close: bool,
    /// Admit every key that knows the bank's id
    #[arg(long)]
    open: bool,
    /// Who may read besides the owner: node ids separated by commas, 'anyone' or 'none'
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    readers: Option<Vec<String>>,
    /// Who may write, in the same form. Earlier lessons of other nodes are hidden too
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    writers: Option<Vec<String>>,
    /// The moderators, who may endorse, dispute and withdraw for the whole bank: node ids or 'none'
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    curators: Option<Vec<String>>,
    /// Hide all lessons, also the existing ones, until a moderator endorses them. To review only changes, use
    /// --approval
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    review: Option<bool>,
    /// Keep changes pending review until a moderator approves them. Meanwhile, agents get the present lessons
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    approval: Option<bool>,
    /// Run A/B tests: leave lessons that models wrote out of some graded runs, to find out which of them work
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    trials: Option<bool>,
    /// Whether the bank's runs may hold customers' data. Secrets are always removed from lessons. 'identifiers' also
    /// removes what identifies a customer, and 'yes' every uncommon word that came from a customer
    #[arg(long, value_name = "yes|identifiers|no", value_parser = CustomerDataRule::parse)]
    customer_data: Option<CustomerDataRule>,
    /// Whether lessons keep the ordinary words and codes of your corrections. Customers' names, ids, contact details
    /// and amounts are still removed. With --customer-data no, 'yes' also lets a lesson quote its user's request
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    correction_words: Option<bool>,
    /// Keep the tasks and right answers of graded runs, and add the most similar ones to prompts. Needs --customer-data
    /// no
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    examples: Option<bool>,
    /// Let the sites that agree pool their cases for precedents. Every member can then read their users' messages,
    /// short answers and tool arguments
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    pool_cases: Option<bool>,
    /// Let the members' models share their safety checks, and release a lesson that is pending review only because of
    /// its prose
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    verdicts: Option<bool>,
    /// Records accepted from one key, or from all keys of one invitation
    #[arg(long, value_name = "N")]
    author_quota: Option<u32>,
    /// Records accepted from all unvouched keys together
    #[arg(long, value_name = "N")]
    unvouched_quota: Option<u32>,
}

pub(super) async fn run(args: PolicyArgs, context: &mut Context) -> ApiResult<u8> {
    let PolicyArgs {
        bank,
        description,
        close,
        open,
        readers,
        writers,
        curators,
        review,
        approval,
        trials,
        customer_data,
        correction_words,
        author_quota,
        examples,
        pool_cases,
        verdicts,
        unvouched_quota,
    } = args;
    let [readers, writers, curators] =
        [readers, writers, curators].map(|list| list.map(|list| if list == [NONE] { Vec::new() } else { list }));
    let closed = (close || open).then_some(close);
    let update = PolicyUpdate {
        bank: None,
        description,
        closed,
        readers,
        writers,
        curators,
        review,
        approval,
        trials,
        correction_words,
        author_quota,
        examples,
        pool_cases,
        verdicts,
        unvouched_quota,
        ..CustomerDataRule::update(customer_data)
    };
    if update == PolicyUpdate::default() {
        return context.post("bank/policy", &BankRequest { bank }, text).await;
    }
    let answer = context.client()?.post("bank/policy/set", &PolicyUpdate { bank, ..update }).await?;
    context.show_with_warnings(&answer, |change: &BankChange| text(&change.policy) + &consequences(change))
}

pub(in crate::cli) fn trials_text(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

pub(in crate::cli) fn customer_data_text(policy: &BankPolicy) -> &'static str {
    match (policy.customer_data, policy.identifiers_only) {
        (false, _) => "none: lessons lose only secrets",
        (true, true) => "possible: lessons lose names, ids and contact details, and keep other words, even a diagnosis",
        (true, false) => "possible: lessons lose it",
    }
}

/// Empty in a bank whose lessons keep all ordinary words.
pub(in crate::cli) fn corrections_text(policy: &BankPolicy) -> &'static str {
    match (policy.customer_data && !policy.identifiers_only, policy.correction_words) {
        (false, _) => "",
        (true, true) => "lessons keep their ordinary words and codes",
        (true, false) => "a lesson that needs their uncommon words is pending review",
    }
}

/// Empty in a bank with customers' data, which can have none.
pub(in crate::cli) fn examples_text(policy: &BankPolicy) -> &'static str {
    match (policy.examples, policy.customer_data) {
        (true, _) => "on: members share graded tasks and their right answers",
        (false, false) => "off",
        (false, true) => "",
    }
}

fn text(policy: &BankPolicy) -> String {
    let list = |nodes: &[String]| if nodes.is_empty() { "only the owner".to_owned() } else { nodes.join("\n") };
    let quota = |records: u32| format!("{records} records");
    let rows = fields(&[
        ("owner", &policy.owner),
        ("new keys", if policy.closed { "by invitation only" } else { "any that know the bank's id" }),
        ("readers", &list(&policy.readers)),
        ("writers", &list(&policy.writers)),
        ("moderators", &list(&policy.curators)),
        ("review", if policy.review { "on" } else { "off" }),
        ("approval", if policy.approval { "on: changes are pending in 'folklore review'" } else { "" }),
        ("A/B tests", trials_text(policy.trials)),
        ("customer data", customer_data_text(policy)),
        ("corrections", corrections_text(policy)),
        ("examples", examples_text(policy)),
        ("pooled cases", if policy.pool_cases { POOLED } else { "" }),
        (
            "safety checks",
            if policy.verdicts {
                "on: a member's model can release a lesson that was flagged only for its prose"
            } else {
                ""
            },
        ),
        ("author quota", &quota(policy.author_quota)),
        ("unvouched quota", &policy.unvouched_quota.map_or(NONE.into(), quota)),
    ]);
    let description = if policy.description.is_empty() { String::new() } else { format!(": {}", policy.description) };
    format!("{}{description}\n{rows}", bank_label(&whole_bank(&policy.bank)))
}
