//! The local transformer embedder. The ignored tests download real models into the user's cache.

#[cfg(not(feature = "local-embedder"))]
#[test]
fn a_build_without_the_feature_says_how_to_get_it() {
    let error = folklore_embedding::local::open(None, false).map(drop).unwrap_err();
    assert!(error.contains("--features local-embedder"), "{error}");
}

#[cfg(feature = "local-embedder")]
mod built {
    use std::{env, fs, path::PathBuf};

    use folklore_embedding::local;
    use folklore_tests::{Node, PATIENCE, command::finish, until};
    use serde_json::{Value, json};

    use crate::fake_service::{Fake, breaks_off, refuses, says};

    const MINILM: &str = "all-MiniLM-L6-v2";

    #[test]
    #[ignore = "downloads 570 MB of models"]
    fn vectors_match_those_of_hugging_face_transformers() {
        let reference: Value = serde_json::from_str(include_str!("../data/reference_vectors.json")).unwrap();
        let texts: Vec<&str> = reference["texts"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
        for name in [MINILM, "paraphrase-multilingual-MiniLM-L12-v2"] {
            let expected: Vec<Vec<f32>> = serde_json::from_value(reference[name].clone()).unwrap();
            let vectors = local::open(Some(name), false).unwrap().embed(&texts).unwrap();
            let sampled: Vec<f32> = vectors.into_iter().flatten().flatten().step_by(8).collect();
            assert_eq!(sampled.len(), expected.concat().len());
            let error = sampled.iter().zip(expected.concat()).map(|(a, b)| (a - b).abs()).fold(0.0, f32::max);
            assert!(error < 1e-5, "{name}: {error}");
        }
    }

    fn node_with_hub(url: &str, model: &str) -> Node {
        let mut node = Node::new("local");
        node.up_args = ["--embedder", "local", "--embedder-model", model].map(Into::into).to_vec();
        let home = node.scratch().display().to_string();
        let variables = [
            ("HF_ENDPOINT", url),
            ("HF_HUB_OFFLINE", "0"),
            ("HF_TOKEN", "sesame"),
            ("HOME", &home),
            ("RAYON_NUM_THREADS", "1"),
        ];
        node.env = variables.map(|(name, value)| (name.into(), value.into())).to_vec();
        node
    }

    /// Recalls a lesson that shares no word with the query, and returns the embedder's identity.
    fn recall_by_meaning(node: &Node) -> Value {
        node.teach(&json!({"kind": "pitfall", "title": "The lift is loud", "content": "Rooms by the lift are loud."}));
        node.teach(&json!({"kind": "pitfall", "title": "Link libm", "content": "Pass -lm when sqrt is undefined."}));
        until("all is embedded", PATIENCE, || (node.status()["embedding"]["waiting"] == 0).then_some(()));
        let answer = node.recall(&json!({"task": "noisy elevator", "min_score": 0.0}));
        assert_eq!(answer["hits"][0]["lesson"]["title"], "The lift is loud", "{answer}");
        assert_eq!(answer["embedder"]["name"], format!("local:{MINILM}"));
        answer["embedder"].clone()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "downloads a 90 MB model"]
    async fn a_download_is_atomic_and_the_model_then_works_offline_and_from_a_folder() {
        std::thread::spawn(|| local::open(None, false).unwrap()).join().unwrap();
        let cache = env::var("XDG_CACHE_HOME").unwrap_or_else(|_| env::var("HOME").unwrap() + "/.cache");
        let cached = format!("huggingface/hub/models--sentence-transformers--{MINILM}");
        let repository = PathBuf::from(cache).join(&cached);
        let source = repository.join("snapshots").join(fs::read_to_string(repository.join("refs/main")).unwrap());
        let hub = Fake::serve([], true, move |is_flaky, path: String, _| {
            let file = source.join(path.split_once("/resolve/main/").unwrap().1);
            let breaks = is_flaky && file.ends_with("model.safetensors");
            async move { if breaks { breaks_off("weights") } else { says(fs::read(file).unwrap()) } }
        })
        .await;
        let mut node = node_with_hub(&hub.url, MINILM);
        let folder = node.scratch().join(".cache").join(cached).join("snapshots/main");
        assert!(finish(node.up_command(), None).code(1).stderr.contains("check the network"));
        assert!(!folder.join("model.safetensors").exists());

        hub.seen.lock().unwrap().otherwise = false;
        node.up();
        let requests = hub.requests();
        assert!(requests.iter().all(|request| request.1["authorization"] == "Bearer sesame"));
        drop(hub);
        let identity = recall_by_meaning(&node);
        node.stop();

        for name in [
            "config.json",
            "modules.json",
            "1_Pooling/config.json",
            "sentence_bert_config.json",
            "tokenizer.json",
            "model.safetensors",
        ] {
            let copy = node.data().join(MINILM).join(name);
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            fs::copy(folder.join(name), copy).unwrap();
        }
        let settings = format!("[embedder]\nprovider = 'local'\nmodel = '{MINILM}'");
        fs::write(node.data().join("folklore.toml"), settings).unwrap();
        node.up_args.clear();
        node.up();
        assert_eq!(recall_by_meaning(&node), identity);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_unusable_model_is_refused_before_its_weights_are_fetched() {
        let hub = Fake::serve([], (), async |(), path: String, _| match path.as_str() {
            "/acme/mpnet/resolve/main/config.json" => says(r#"{"model_type": "mpnet"}"#),
            _ => refuses(404, None, "Entry not found"),
        })
        .await;
        for (model, advice) in [
            ("acme/mpnet", "choose a BERT model"),
            ("acme/absent", "check the name"),
            ("acme/../other", "OWNER/NAME"),
            ("./absent", "not a usable model folder"),
        ] {
            let node = node_with_hub(&hub.url, model);
            let failed = finish(node.up_command(), None).code(1);
            assert!(failed.stderr.contains(advice), "{}", failed.stderr);
        }
        assert!(hub.requests().iter().all(|request| request.0.ends_with(".json")));
    }
}
