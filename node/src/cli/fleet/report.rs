//! What the `fleet` subcommands print: a site's set-up as its daemon reports it, and the next steps.

use folklore_api::{
    ApiResult, BankInfo, BankLabel, BankPolicy, BankRequest, CaseRetention, RetentionPolicy, RetentionReport,
    RetentionRequest, Status,
};
use folklore_client::typed;
use folklore_net::{Address, Scope};
use serde::Serialize;

use super::{TICKET_DAYS, options::join_options};
use crate::cli::{
    Context, bank, gateway, retention,
    up::home_config,
    words::{fields, indent, short_hash, whole_bank},
};

#[derive(Serialize)]
pub(super) struct Report {
    /// Absent if the site is in no fleet.
    #[serde(flatten)]
    bank: Option<BankLabel>,
    /// Whether it gets the lessons that name no bank.
    is_default: bool,
    pub lessons: u64,
    /// Where other sites reach this one, as multiaddresses.
    addresses: Vec<String>,
    upstream: Option<String>,
    /// The model that writes lessons, and its server.
    model: Option<String>,
    /// Null until the bank's policy has arrived, like `customer_data`.
    trials: Option<bool>,
    customer_data: Option<bool>,
    identifiers_only: Option<bool>,
    #[serde(skip)]
    customer_data_text: &'static str,
    examples: Option<bool>,
    #[serde(skip)]
    examples_text: &'static str,
    /// What lessons keep of corrections, in words.
    #[serde(skip)]
    corrections: &'static str,
    retention: RetentionPolicy,
    /// What the running daemon keeps for precedents. Null if it keeps nothing.
    cases: Option<CaseRetention>,
    /// The setting `precedents.enabled`, which a daemon reads when it starts.
    #[serde(skip)]
    wants_precedents: bool,
    /// The setting `induction.playbook`.
    playbook: bool,
    /// The setting `hooks.control_share`.
    control_share: f64,
    base_url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket: Option<String>,
    /// The options with which another site gets the same models.
    #[serde(skip)]
    join_options: String,
}

impl Report {
    pub async fn of_site(context: &Context) -> ApiResult<Self> {
        let client = context.client()?;
        let config = home_config(&context.data()?)?;
        let status: Status = typed(&client.get("status").await?)?;
        let bank = gateway::configured_bank(context).await?.map(|it| it.bank);
        let mut policy: Option<BankPolicy> = None;
        if let Some(BankLabel { bank, .. }) = &bank {
            policy = Some(typed(&client.post("bank/policy", &BankRequest { bank: Some(bank.clone()) }).await?)?);
        }
        let runs: RetentionReport = typed(&client.post("runs/retention", &RetentionRequest::default()).await?)?;
        let held = status.banks.iter().find(|it| bank.as_ref().is_some_and(|label| label.bank == it.id));
        let base_url = format!("http://{}/v1", config.gateway.address());
        let join_options = join_options(&config);
        let upstream = config.gateway.upstream;
        Ok(Self {
            is_default: held.is_some_and(|it| it.default),
            lessons: bank.as_ref().map_or(0, |it| lessons_in_all_shards(it, &status.banks)),
            bank,
            addresses: status.network.announced,
            upstream,
            model: status.induction.and_then(|it| it.service),
            trials: policy.as_ref().map(|it| it.trials),
            customer_data: policy.as_ref().map(|it| it.customer_data),
            identifiers_only: policy.as_ref().map(|it| it.identifiers_only),
            customer_data_text: policy.as_ref().map_or("", bank::customer_data_text),
            examples: policy.as_ref().map(|it| it.examples),
            examples_text: policy.as_ref().map_or("", bank::examples_text),
            corrections: policy.as_ref().map_or("", bank::corrections_text),
            retention: runs.policy,
            cases: runs.cases.filter(|cases| cases.enabled),
            wants_precedents: config.precedents.is_enabled(),
            playbook: config.induction.tuning.has_playbooks(),
            control_share: config.hooks.control_share,
            base_url,
            ticket: None,
            join_options,
        })
    }

    pub fn with_ticket(self, ticket: String) -> Self {
        Self { ticket: Some(ticket), ..self }
    }

    /// A node that has reached no member has only the defaults.
    pub fn forget_policy(&mut self) {
        self.trials = None;
        self.customer_data = None;
        self.identifiers_only = None;
        self.customer_data_text = "";
        self.examples = None;
        self.examples_text = "";
        self.corrections = "";
    }

    pub fn rows(&self) -> String {
        let bank = match &self.bank {
            Some(label) => {
                let role = if self.is_default { ", the default" } else { "" };
                format!("{} ({}){role}", whole_bank(label).bank_name, short_hash(&label.bank))
            }
            None => {
                "none, so the gateway's lessons stay here: run 'folklore fleet init' or 'folklore fleet join'".into()
            }
        };
        let server = if self.upstream.is_some() { "" } else { " --upstream URL" };
        let no_model =
            format!("none, so this site writes no rules: add one with 'folklore fleet set --model NAME{server}'");
        fields(&[
            ("bank", &bank),
            ("address", &self.address()),
            ("upstream", self.upstream.as_deref().unwrap_or_default()),
            ("model", self.model.as_deref().unwrap_or(&no_model)),
            ("A/B tests", self.trials.map_or("", bank::trials_text)),
            ("customer data", self.customer_data_text),
            ("corrections", self.corrections),
            ("examples", self.examples_text),
            ("precedents", &self.precedents_text()),
            ("playbook", self.playbook_text()),
            ("control group", &self.control_text()),
            ("runs", &retention::summary(self.retention)),
            ("base URL", &self.base_url),
        ])
    }

    fn control_text(&self) -> String {
        if self.control_share == 0.0 {
            return String::new();
        }
        let percent = (self.control_share * 1e6).round() / 1e4;
        format!("{percent}% of new conversations get no lessons, and 'folklore stats' compares them with the others")
    }

    fn playbook_text(&self) -> &'static str {
        match (self.playbook, &self.model) {
            (false, _) => "off",
            (true, None) => "on: agents get the playbooks that other sites write",
            (true, Some(_)) => {
                "on: runs with tools are kept for up to 30 days, graded or not. The model is sent some of them without \
                 their secrets, with the tools' definitions and the system prompt's fixed text"
            }
        }
    }

    fn precedents_text(&self) -> String {
        match &self.cases {
            Some(cases) => {
                let state = if self.examples == Some(true) { "replaced by examples" } else { "on" };
                let limits = retention::case_limits(cases, self.retention);
                format!("{state}: each graded run's task and short answers are kept {limits}")
            }
            None if self.wants_precedents => "off until the daemon is restarted".into(),
            None => "off".into(),
        }
    }

    pub fn after_init(&self, head: &str) -> String {
        let mut steps = vec![format!("Run {}", self.gateway_step())];
        if self.scope() <= Some(Scope::Loopback) {
            steps.push(
                "For sites on other machines, get a ticket with 'folklore fleet init --address HOST:PORT'.".into(),
            );
        }
        steps.push(format!("At another site, run 'folklore fleet join TICKET {}'.", self.join_options));
        let steps: Vec<String> = (1..).zip(steps).map(|(number, step)| format!("  {number}. {step}")).collect();
        format!(
            "{head} Only invited sites can join it.\n{}\n\nNext:\n{}\n\nThe ticket admits one site within \
             {TICKET_DAYS} days. Send it as you would a password. For another, run 'folklore fleet init' again.",
            indent(&self.rows(), "  "),
            steps.join("\n")
        )
    }

    pub fn after_join(&self, head: &str) -> String {
        format!("{head}\n{}\n\nNext: run {}", indent(&self.rows(), "  "), self.gateway_step())
    }

    fn gateway_step(&self) -> String {
        let options = if self.upstream.is_some() { "" } else { " --upstream URL" };
        format!(
            "'folklore gateway{options}', and give your agents the base URL (without /v1 for Anthropic and Gemini)."
        )
    }

    /// From how far the best address works.
    fn scope(&self) -> Option<Scope> {
        self.addresses.iter().filter_map(|text| Some(Address::parse(text).ok()?.scope())).max()
    }

    fn address(&self) -> String {
        let addresses: Vec<String> = self.addresses.iter().map(|text| host_and_port(text)).collect();
        let limit = match self.scope() {
            None => return "none: this site only dials others".into(),
            Some(Scope::Loopback) => " (only from this machine)",
            Some(Scope::Private) => " (only from the same network or VPN)",
            Some(_) => "",
        };
        format!("{}{limit}", addresses.join(", "))
    }
}

fn lessons_in_all_shards(bank: &BankLabel, all: &[BankInfo]) -> u64 {
    let ids = bank.shard_of.as_ref().map_or(std::slice::from_ref(&bank.bank), |whole| whole.shards.as_slice());
    all.iter().filter(|it| ids.contains(&it.id)).map(|it| it.lessons).sum()
}

/// A TCP multiaddress in the form that `--address` takes.
fn host_and_port(address: &str) -> String {
    match address.split('/').collect::<Vec<_>>()[..] {
        ["", "ip6", host, "tcp", port] => format!("[{host}]:{port}"),
        ["", _, host, "tcp", port] => format!("{host}:{port}"),
        _ => address.to_owned(),
    }
}
