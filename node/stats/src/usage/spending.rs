//! Adds up what each model was used for in a period, and prices that.

use std::{
    borrow::Borrow,
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_api::{ControlComparison, Difference, ModelRole, ModelSpending, Money, Saving};
use folklore_config::{Prices, priced_name};
use folklore_formats::usage::{TokenUsage, UsageByModel};

use crate::billing::{BilledModel, by_kind, by_model};

/// The models in one role, those with the most tokens first.
pub(super) fn models(
    role: ModelRole,
    usages: impl IntoIterator<Item = impl Borrow<UsageByModel>>,
    prices: &Prices,
) -> Vec<ModelSpending> {
    let mut sums = BTreeMap::<BilledModel, TokenUsage>::new();
    for usage in usages {
        for (model, tokens) in by_model(usage.borrow()) {
            *sums.entry(model).or_default() += tokens;
        }
    }
    let spending = |(billed, tokens): (BilledModel, TokenUsage)| {
        let (dollars, missing_prices) = match billed.dollars(prices, by_kind(&tokens)) {
            Ok(dollars) => (Some(dollars), Vec::new()),
            Err(missing) => (None, missing),
        };
        ModelSpending { model: billed.model, tier: billed.tier, role, tokens, dollars, missing_prices }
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
    let unpriced = models.iter().filter(|it| it.dollars.is_none());
    let name = |it: &ModelSpending| priced_name(&it.model, it.tier.as_deref());
    let missing_prices = BTreeSet::from_iter(unpriced.clone().flat_map(|it| &it.missing_prices).cloned());
    Some(Money {
        agents: spent(ModelRole::Agent),
        writer: spent(ModelRole::Writer),
        saved: control.and_then(saving),
        unpriced: BTreeSet::from_iter(unpriced.map(name)).into_iter().collect(),
        missing_prices: missing_prices.into_iter().collect(),
    })
}

fn saving(control: &ControlComparison) -> Option<Saving> {
    let each = control.cost.as_ref()?.net_dollars.as_ref()?;
    let Difference { estimate, low, high } = each.difference?;
    let in_all = |change: f64| 0.0 - change * each.compared_with as f64;
    let dollars = Difference { estimate: in_all(estimate), low: in_all(high), high: in_all(low) };
    Some(Saving { dollars, conversations: each.compared_with })
}
