//! The pass by the configured model, which a script stands in for.

use std::fs;

use folklore_tests::{Node, model::Model, node::text};
use serde_json::json;

use super::checkout::Checkout;

#[test]
fn the_configured_model_plans_from_excerpts_and_only_for_its_batch() {
    let mut node = Node::started("a");
    let checkout = Checkout::of(&node);
    let stale = checkout.teach("empty database", "Fill the tables with `scripts/seed.sh`.", &[]);
    let sound = checkout.teach("release train", "Releases leave on Tuesdays.", &[]);
    checkout.git(&["mv", "scripts", "tools"], "");
    checkout.commit();
    checkout.write("draft.txt", "An unpublished remark on scripts/seed.sh");
    let pass = || checkout.run(&["tidy", "--model", "--yes"], "");
    assert!(pass().code(2).stderr.contains("no model is configured"));

    let model = Model::scripted(|_| "I would rather not.".into());
    node.stop();
    let settings = format!("[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = 'http://{}'\n", model.address);
    fs::write(node.data().join("folklore.toml"), settings).unwrap();
    node.up();
    let before = node.lesson_ids();
    assert!(pass().code(1).stderr.contains("gave no plan"));
    let prompt = &model.prompts()[0];
    assert!(prompt.contains("tools/seed.sh") && !prompt.contains("unpublished") && !prompt.contains("Tuesdays"));

    let stray = json!({"ids": [sound], "remove": true, "why": "I dislike it."});
    let answer = json!({"changes": [stray]}).to_string();
    model.follow(move |_| answer.clone());
    let said = pass().code(1).stderr;
    assert!(said.contains("is not in the batch") && said.contains("leaves 1 lesson undecided"), "{said}");

    let plan = json!({"changes": [stray, {"ids": [stale], "text": "Fill the tables with `tools/seed.sh`."}]});
    model.follow(move |_| format!("Here is the plan:\n```json\n{plan}\n```"));
    let saved = text(&checkout.json(&["tidy", "--model"])["saved"]);
    assert!(checkout.run(&["tidy", "--apply", &saved], "").ok().stdout.contains("Would make 1 change"));
    assert_eq!(node.lesson_ids(), before);

    assert!(pass().ok().stdout.contains("The pass is complete"));
    assert!(node.lesson_ids().contains(&sound) && !node.lesson_ids().contains(&stale));
    let asked = model.prompts().len();
    assert!(pass().ok().stdout.starts_with("Nothing awaits"));
    assert_eq!(model.prompts().len(), asked);
}
