//! Finds conversations by the names that a grader may know them by, without reading their files.

use std::{collections::HashMap, sync::Arc};

use folklore_events::{NameHash, Origin, run_name};
use folklore_store::run::one_line;

/// What never changes about a conversation.
#[derive(Debug, Clone, serde::Deserialize)]
pub struct ConversationHead {
    pub origin: Origin,
    pub began_ms: u64,
}

/// The name that `runs` lists.
pub fn listed_name(origin: &Origin) -> String {
    one_line(&format!("hook:{}:{}", origin.agent, origin.session))
}

/// The name that an unattended agent gave its run.
pub fn given_name(origin: &Origin) -> Option<&str> {
    if origin.unattended { run_name(&origin.session) } else { None }
}

/// Whether its client has chosen this name, so that a run of another environment may have it too.
pub fn is_clients_name(origin: &Origin, name: &NameHash) -> bool {
    if origin.unattended {
        given_name(origin).is_some_and(|given| NameHash::of(given) == *name)
    } else {
        [&origin.session, &listed_name(origin)].into_iter().any(|chosen| NameHash::of(chosen) == *name)
    }
}

const SHOWN_ID_CHARS: usize = 12;

/// The start of a conversation's id, by which commands show and find one that has no name.
pub fn shown_id(id: &str) -> &str {
    id.get(..SHOWN_ID_CHARS).unwrap_or(id)
}

/// Every name by which a conversation is found.
pub fn names_of(origin: &Origin) -> Vec<NameHash> {
    let id = origin.run_id();
    let mut names = vec![NameHash::of(&id), NameHash::of(&listed_name(origin))];
    // A visit to another project shares its session with the conversation that the other names stand for.
    if origin.visit.is_none() {
        names.extend([shown_id(&id), &origin.session].map(NameHash::of));
    }
    names.extend(given_name(origin).map(NameHash::of));
    names
}

/// By name, the conversations that have a file.
#[derive(Default)]
pub(crate) struct NameIndex(HashMap<NameHash, Vec<Arc<ConversationHead>>>);

impl NameIndex {
    pub fn insert(&mut self, head: ConversationHead) {
        if self.0.contains_key(&NameHash::of(&head.origin.run_id())) {
            return;
        }
        let head = Arc::new(head);
        for name in names_of(&head.origin) {
            self.0.entry(name).or_default().push(head.clone());
        }
    }

    pub fn remove(&mut self, origin: &Origin) {
        let id = origin.run_id();
        for name in names_of(origin) {
            let Some(heads) = self.0.get_mut(&name) else { continue };
            heads.retain(|head| head.origin.session != origin.session || head.origin.run_id() != id);
            if heads.is_empty() {
                self.0.remove(&name);
            }
        }
    }

    pub fn get(&self, name: &NameHash) -> Vec<Arc<ConversationHead>> {
        self.0.get(name).cloned().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conversation_is_found_by_each_whole_name_until_it_is_removed() {
        let origin = |session: &str| Origin {
            agent: "gateway".into(),
            session: session.into(),
            unattended: true,
            ..Origin::default()
        };
        let first = origin("job.12.0000abcd.1");
        let second = origin("job.12.0000abcd.2");
        let mut index = NameIndex::default();
        index.insert(ConversationHead { origin: first.clone(), began_ms: 1 });
        index.insert(ConversationHead { origin: second.clone(), began_ms: 2 });
        for (name, found) in [("job.12", 2), ("job.1", 0), ("hook:gateway:job.12.0000abcd.1", 1), (&first.run_id(), 1)]
        {
            assert_eq!(index.get(&NameHash::of(name)).len(), found, "{name}");
        }
        index.remove(&first);
        assert_eq!(index.get(&NameHash::of("job.12"))[0].began_ms, 2);
        index.remove(&second);
        assert!(index.0.is_empty());
    }
}
