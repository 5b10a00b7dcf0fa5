//! Writes the ids of a row as text. As lists of numbers, they would take four times the space.

/// The arms by bank, and then by lesson.
pub(super) mod arms {
    use std::collections::BTreeMap;

    use folklore_protocol::{BankId, LessonId, results::Arm};
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    type Arms = BTreeMap<(BankId, LessonId), Arm>;
    type Stored = BTreeMap<String, BTreeMap<String, Arm>>;

    pub(crate) fn serialize<S: Serializer>(arms: &Arms, serializer: S) -> Result<S::Ok, S::Error> {
        let mut stored = Stored::new();
        for ((bank, lesson), arm) in arms {
            stored.entry(bank.to_string()).or_default().insert(lesson.to_string(), *arm);
        }
        stored.serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arms, D::Error> {
        let mut arms = Arms::new();
        for (bank, lessons) in Stored::deserialize(deserializer)? {
            let bank: BankId = bank.parse().map_err(D::Error::custom)?;
            for (lesson, arm) in lessons {
                arms.insert((bank, lesson.parse().map_err(D::Error::custom)?), arm);
            }
        }
        Ok(arms)
    }
}

pub(crate) mod bank {
    use folklore_protocol::BankId;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(crate) fn serialize<S: Serializer>(bank: &BankId, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(bank)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BankId, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

pub(crate) mod lessons {
    use folklore_protocol::LessonId;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(crate) fn serialize<S: Serializer>(ids: &[LessonId], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(ids.iter().map(ToString::to_string))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<LessonId>, D::Error> {
        let ids = Vec::<String>::deserialize(deserializer)?;
        ids.iter().map(|id| id.parse::<LessonId>().map_err(D::Error::custom)).collect()
    }
}

pub(crate) mod digest {
    use data_encoding::HEXLOWER;
    use folklore_protocol::RunDigest;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(digest: &Option<RunDigest>, serializer: S) -> Result<S::Ok, S::Error> {
        digest.map(|digest| HEXLOWER.encode(&digest)).serialize(serializer)
    }

    /// A damaged digest counts as none, so that the rest of its row stays.
    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<RunDigest>, D::Error> {
        let hex = Option::<String>::deserialize(deserializer)?;
        Ok(hex.and_then(|hex| HEXLOWER.decode(hex.as_bytes()).ok()?.try_into().ok()))
    }
}
