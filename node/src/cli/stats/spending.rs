//! Each model's tokens, and the money, in `folklore stats`.

use folklore_api::{ModelSpending, Money, Saving, Stats, dollar_text, missing_prices_text, signed_dollar_text};
use folklore_config::priced_name;

use crate::cli::words::{count, indent, table, with_lines};

const PRICES_HINT: &str = "To see money, give each model `input` and `output` under [prices.\"MODEL\"] in the data \
                           directory's folklore.toml, in dollars for a million tokens, and restart the daemon.";

pub(super) fn sections(stats: &Stats, period: &str) -> Vec<String> {
    if stats.models.is_empty() {
        return Vec::new();
    }
    let mut sections = vec![format!("tokens by model (this site, {period}):\n{}", indent(&models_text(stats), "  "))];
    if let Some(money) = &stats.money {
        sections.push(format!("money (this site, {period}):\n{}", indent(&money_text(money, stats), "  ")));
    }
    sections
}

fn models_text(stats: &Stats) -> String {
    let has_prices = stats.money.is_some();
    let header = ["model", "used by", "input", "of it cached", "cache writes", "output"];
    let mut rows = vec![header.into_iter().chain(has_prices.then_some("cost")).map(String::from).collect()];
    for ModelSpending { model, tier, role, tokens, dollars, .. } in &stats.models {
        let about = if tokens.estimated { "~" } else { "" };
        let mut row = vec![
            priced_name(model, tier.as_deref()),
            role.as_str().to_owned(),
            format!("{about}{}", tokens.input_tokens),
            tokens.cached_input_tokens.to_string(),
            tokens.cache_write_tokens.to_string(),
            format!("{about}{}", tokens.output_tokens),
        ];
        if has_prices {
            row.push(dollars.map_or("no price".into(), |dollars| format!("{about}{}", dollar_text(dollars))));
        }
        rows.push(row);
    }
    with_lines(table(rows), (!has_prices).then(|| PRICES_HINT.to_owned()))
}

fn money_text(money: &Money, stats: &Stats) -> String {
    let rows = [
        vec![dollar_text(money.agents), "spent by agents' models, in ended runs".into()],
        vec![dollar_text(money.writer), "spent by the model that writes lessons".into()],
        match &money.saved {
            Some(saving) => saving_row(saving),
            None if stats.control.is_none() => vec!["-".into(), "saved: only a control group can tell".into()],
            None => vec!["-".into(), "saved: each group needs 30 conversations, and each model its prices".into()],
        },
    ];
    if money.unpriced.is_empty() {
        return table(rows);
    }
    let unpriced = format!("Without all their prices, and so in none of these sums: {}.", money.unpriced.join(", "));
    with_lines(table(rows), [unpriced, missing_prices_text(&money.missing_prices)])
}

fn saving_row(Saving { dollars, conversations }: &Saving) -> Vec<String> {
    let verb = if dollars.estimate < 0.0 { "lost" } else { "saved" };
    let chance = if dollars.low <= 0.0 && dollars.high >= 0.0 { ", so it may be chance" } else { "" };
    let text = format!(
        "{verb} in {} with lessons, after the learning model's cost (95% interval of the saving: {} to {}{chance})",
        count(*conversations, "conversation"),
        signed_dollar_text(dollars.low),
        signed_dollar_text(dollars.high)
    );
    vec![dollar_text(dollars.estimate), text]
}
