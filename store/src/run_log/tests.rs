use super::*;

#[derive(Default)]
struct Words(Vec<String>);

impl RunState for Words {
    type Entry = String;

    fn apply(&mut self, word: String) {
        self.0.push(word);
    }
}

fn append(log: &RunLog<Words>, id: &str, word: &str) {
    let word = word.to_owned();
    log.with(id, |file| if file.exists() { file.append(vec![word]) } else { file.create(word) }).unwrap();
}

fn words_on_disk(dir: &Path, id: &str) -> Vec<String> {
    let read = |file: &mut RunFile<Words>| Ok::<_, FileError>(file.0.clone());
    RunLog::new(dir.to_owned()).with(id, read).unwrap()
}

#[test]
fn an_interrupted_write_is_overwritten_by_the_next() {
    let dir = tempfile::tempdir().unwrap();
    append(&RunLog::new(dir.path().to_owned()), "run", "first");
    let path = dir.path().join("run.open.jsonl");
    fs::write(&path, [&fs::read(&path).unwrap()[..], b"\"a torn and rather long ent"].concat()).unwrap();
    append(&RunLog::new(dir.path().to_owned()), "run", "second");
    assert_eq!(words_on_disk(dir.path(), "run"), ["first", "second"]);
}

#[test]
fn an_annotation_and_its_erasure_leave_no_text_and_no_sign_of_activity() {
    let dir = tempfile::tempdir().unwrap();
    let log = RunLog::<Words>::new(dir.path().to_owned());
    append(&log, "run", "step");
    log.with("run", |file| file.set_ended(true)).unwrap();
    let path = dir.path().join("run.ended.jsonl");
    let hour = Duration::from_secs(3600);
    fs::File::options().write(true).open(&path).unwrap().set_modified(SystemTime::now() - hour).unwrap();

    for word in ["kettle", "toaster"] {
        log.with("run", |file| file.annotate(word.to_owned())).unwrap();
    }
    log.erase("run", |_, content| files::lines_at(content).skip(1).take(1).map(|(line, _)| line).collect()).unwrap();

    assert_eq!(words_on_disk(dir.path(), "run"), ["step", "toaster"]);
    assert!(!fs::read_to_string(&path).unwrap().contains("kettle"));
    assert!(log.file("run", true).unwrap().idle >= hour);

    log.erase("run", |_, content| files::lines_at(content).map(|(line, _)| line).collect()).unwrap();
    assert!(!path.exists());
}

#[test]
fn appends_continue_a_compacted_file() {
    let dir = tempfile::tempdir().unwrap();
    let log = RunLog::<Words>::new(dir.path().to_owned());
    append(&log, "run", "first");
    append(&log, "run", "second");
    log.compact("run", |words, _| files::json_lines(&[format!("{} words", words.0.len())])).unwrap();
    append(&log, "run", "third");
    assert_eq!(words_on_disk(dir.path(), "run"), ["2 words", "third"]);
}

#[test]
fn the_index_follows_appends_and_deletions() {
    let dir = tempfile::tempdir().unwrap();
    let log = RunLog::<Words>::new(dir.path().to_owned());
    append(&log, "old", "step");
    assert!(log.has_prefix("ol").unwrap() && !log.has_prefix("ne").unwrap());
    append(&log, "new", "step");
    log.with("old", RunFile::delete).unwrap();
    assert_eq!(Vec::from_iter(log.latest_first(|_| true).unwrap().into_iter().map(|(id, _)| id)), ["new"]);
}
