//! The built-in scenarios, embedded in the executable.

macro_rules! shipped {
    ($($name:literal),* $(,)?) => {
        /// Name and text of each, in the order of their names.
        pub const ALL: &[(&str, &str)] = &[$(($name, include_str!(concat!("../../scenarios/", $name, ".toml")))),*];
    };
}

shipped![
    "bridge",
    "five-nodes",
    "flapping-uplink",
    "flood",
    "full-disk",
    "hostile-members",
    "late-joiners",
    "lesson-trials",
    "month-apart",
    "old-backup",
    "one-way-link",
    "poisoned-community",
    "power-cuts",
    "satellite",
    "server-away",
    "shared-rules",
    "sneakernet",
    "sybil-keys",
    "third-hostile",
    "thousand-nodes",
    "three-sites",
    "time-zones",
    "two-sites-overnight",
    "wrong-clocks",
];

/// The text of the one of a name.
pub fn text(name: &str) -> Option<&'static str> {
    ALL.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Scenario;

    #[test]
    fn every_scenario_that_comes_along_can_be_read_and_says_what_it_shows() {
        for (name, text) in ALL {
            let scenario = Scenario::parse(name, text).unwrap_or_else(|error| panic!("{name}: {error}"));
            let about = &scenario.about;
            assert!(about.ends_with('.') && about.len() > 40, "{name}: {about}");
            let again = Scenario::parse(name, &scenario.to_toml()).unwrap_or_else(|error| panic!("{name}: {error}"));
            assert_eq!(again, scenario, "{name}");
        }
        assert!(ALL.is_sorted() && ALL.len() >= 12);
        let mut files: Vec<String> = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios"))
            .expect("the scenarios")
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok()?.strip_suffix(".toml").map(str::to_string))
            .collect();
        files.sort();
        assert_eq!(
            files,
            ALL.iter().map(|(name, _)| name.to_string()).collect::<Vec<_>>(),
            "all files are compiled in"
        );
    }
}
