//! Adds up what each model was used for in a period, and prices that.

use std::{borrow::Borrow, cmp::Reverse, collections::BTreeMap};

use crate::{
    api::{ControlComparison, Difference, ModelRole, ModelSpending, Money, Saving, TokenUsage, UsageByModel},
    config::settings::Prices,
    stats::billing::{by_kind, by_model, dollars},
};

/// The models in one role, those with the most tokens first.
pub(super) fn models(
    role: ModelRole,
    usages: impl IntoIterator<Item = impl Borrow<UsageByModel>>,
    prices: &Prices,
) -> Vec<ModelSpending> {
    let mut sums = BTreeMap::<String, TokenUsage>::new();
    for usage in usages {
        for (model, tokens) in by_model(usage.borrow()) {
            *sums.entry(model.to_owned()).or_default() += tokens;
        }
    }
    let spending = |(model, tokens): (String, TokenUsage)| {
        let dollars = dollars(prices, &model, by_kind(&tokens));
        ModelSpending { model, role, tokens, dollars }
    };
    let mut models: Vec<_> = sums.into_iter().map(spending).collect();
    models.sort_by_key(|spending| Reverse(spending.tokens.total()));
    models
}

/// `None` if the settings have no price.
pub(super) fn money(models: &[ModelSpending], control: Option<&ControlComparison>, prices: &Prices) -> Option<Money> {
    if prices.is_empty() {
        return None;
    }
    let spent = |role| models.iter().filter(|it| it.role == role).fold(0.0, |sum, it| sum + it.dollars.unwrap_or(0.0));
    let mut unpriced: Vec<_> = models.iter().filter(|it| it.dollars.is_none()).map(|it| it.model.clone()).collect();
    unpriced.sort();
    unpriced.dedup();
    Some(Money {
        agents: spent(ModelRole::Agent),
        writer: spent(ModelRole::Writer),
        saved: control.and_then(saving),
        unpriced,
    })
}

fn saving(control: &ControlComparison) -> Option<Saving> {
    let each = control.cost.as_ref()?.net_dollars.as_ref()?;
    let Difference { estimate, low, high } = each.difference?;
    let in_all = |change: f64| 0.0 - change * each.compared_with as f64;
    let dollars = Difference { estimate: in_all(estimate), low: in_all(high), high: in_all(low) };
    Some(Saving { dollars, conversations: each.compared_with })
}
