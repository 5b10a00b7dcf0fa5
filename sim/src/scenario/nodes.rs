//! Node selectors: `"a"`, `"a/2"`, `"a/0-3"`, `"*"`.

use std::ops::Range;

use toml::Value;

use super::{
    Site,
    place::{Result, ScenarioPosition},
};

/// The nodes of a selector or a list of selectors: ascending, each once, at least one.
pub(super) fn read(value: &Value, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<Vec<usize>> {
    let selectors = match value {
        Value::Array(items) => items.as_slice(),
        single => std::slice::from_ref(single),
    };
    let ranges = place.each(selectors, |selector, place| select(selector, place, sites))?;
    let mut nodes: Vec<usize> = ranges.into_iter().flatten().collect();
    nodes.sort_unstable();
    nodes.dedup();
    place.require(!nodes.is_empty(), "at least one node")?;
    Ok(nodes)
}

pub(super) fn read_one(value: &Value, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<usize> {
    match read(value, place, sites)?[..] {
        [node] => Ok(node),
        _ => Err(place.must_be("one node, such as \"a/0\"")),
    }
}

/// At least two disjoint sets of nodes.
pub(super) fn read_groups(values: &[Value], place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<Vec<Vec<usize>>> {
    let groups = place.each(values, |group, place| read(group, place, sites))?;
    place.require(groups.len() >= 2, r#"at least two groups, such as ["a", "b"] or [["a", "b/0"], ["b/1-4"]]"#)?;
    let mut nodes = groups.concat();
    nodes.sort_unstable();
    if let Some(twice) = nodes.windows(2).find(|pair| pair[0] == pair[1]) {
        let name = write(&twice[..1], sites).concat();
        return Err(place.error(format!("node {name} is in two groups")));
    }
    Ok(groups)
}

fn select(selector: &Value, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<Range<usize>> {
    let text = selector.as_str().ok_or_else(|| place.must_be("a quoted string"))?;
    if text == "*" {
        return Ok(0..count(sites));
    }
    let (name, part) = match text.split_once('/') {
        Some((name, part)) => (name, Some(part)),
        None => (text, None),
    };
    let Some((_, nodes)) = ranges(sites).find(|(site, _)| site.name == name) else {
        let known: Vec<&str> = sites.iter().map(|site| site.name.as_str()).collect();
        return Err(place.error(format!("there is no site \"{name}\"; the sites are {}", known.join(", "))));
    };
    let Some(part) = part else { return Ok(nodes) };
    let (from, to) = part.split_once('-').unwrap_or((part, part));
    let last = nodes.len() - 1;
    match (from.parse::<usize>(), to.parse::<usize>()) {
        (Ok(from), Ok(to)) if from <= to && to <= last => Ok(nodes.start + from..nodes.start + to + 1),
        _ => Err(place.error(format!("\"{text}\" names no nodes: site {name} has nodes {name}/0 to {name}/{last}"))),
    }
}

/// The selectors that [`read`] reads as these nodes, which are ascending.
pub(super) fn write(nodes: &[usize], sites: &[Site]) -> Vec<String> {
    if nodes.len() == count(sites) && sites.len() > 1 {
        return vec!["*".into()];
    }
    let mut selectors = Vec::new();
    for (site, range) in ranges(sites) {
        let own: Vec<usize> = nodes.iter().filter(|node| range.contains(node)).map(|node| node - range.start).collect();
        if own.len() == site.nodes {
            selectors.push(site.name.clone());
            continue;
        }
        for run in own.chunk_by(|a, b| a + 1 == *b) {
            match run {
                [only] => selectors.push(format!("{}/{only}", site.name)),
                [from, .., to] => selectors.push(format!("{}/{from}-{to}", site.name)),
                [] => {}
            }
        }
    }
    selectors
}

/// One group for each site: the default of a partition.
pub(super) fn by_site(sites: &[Site]) -> Vec<Vec<usize>> {
    ranges(sites).map(|(_, nodes)| nodes.collect()).collect()
}

fn count(sites: &[Site]) -> usize {
    sites.iter().map(|site| site.nodes).sum()
}

/// Each site with the indices of its nodes.
fn ranges(sites: &[Site]) -> impl Iterator<Item = (&Site, Range<usize>)> {
    let mut end = 0;
    sites.iter().map(move |site| {
        let start = end;
        end += site.nodes;
        (site, start..end)
    })
}
