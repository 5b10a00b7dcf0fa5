//! The same promises on every system.

use std::{
    env,
    fs::{self, File},
    io::{BufRead, BufReader, Read, Seek, Write},
    process::{Child, Command, Stdio},
    sync::{Mutex, mpsc},
    time::{Duration, Instant},
};

use folklore_os::{
    Replacement,
    file::{self, FileExt, Identity},
    lock, private, process,
};

/// A child that is being started shares the locks of every test, until it has loaded its program.
static STARTING: Mutex<()> = Mutex::new(());

fn names(dir: &tempfile::TempDir) -> Vec<String> {
    fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[test]
fn a_replacement_is_invisible_until_committed_and_leaves_nothing_when_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    fs::write(&path, b"old").unwrap();
    drop(Replacement::new(&path).unwrap().with(b"dropped").unwrap());
    assert_eq!(names(&dir), ["file"]);

    let staged = dir.path().join("file.new");
    fs::write(&staged, "left by a crash").unwrap();
    let next = Replacement::via(&staged, &path).unwrap().with(b"new").unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"old");
    next.commit().unwrap();
    assert_eq!((fs::read(&path).unwrap(), names(&dir)), (b"new".to_vec(), vec!["file".to_owned()]));
    assert_eq!(private::exposure(&fs::metadata(&path).unwrap()), 0);
}

#[test]
fn a_lock_excludes_other_holders_but_not_readers() {
    let _alone = STARTING.lock();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("lock");
    assert!(!lock::is_held(&path).unwrap());
    fs::write(&path, "text").unwrap();
    let (first, second) = (File::open(&path).unwrap(), File::open(&path).unwrap());
    lock::acquire(&first).unwrap();
    assert!(lock::is_held(&path).unwrap() && !lock::try_acquire(&second).unwrap());
    assert_eq!(fs::read(&path).unwrap(), b"text");
    lock::unlock(&first).unwrap();
    assert!(lock::try_acquire(&second).unwrap());
}

#[test]
fn positional_io_leaves_the_position_alone() {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(b"abc").unwrap();
    file.write_all_at(b"XYZ", 5).unwrap();
    let mut read = [1; 4];
    file.read_exact_at(&mut read, 2).unwrap();
    assert_eq!((&read, file.stream_position().unwrap()), (b"c\0\0X", 3));
    assert_eq!(file.read_exact_at(&mut read, 6).unwrap_err().kind(), std::io::ErrorKind::UnexpectedEof);
}

#[test]
fn identity_survives_a_rename_but_not_a_copy() {
    let dir = tempfile::tempdir().unwrap();
    let [first, moved, copy] = ["first", "moved", "copy"].map(|name| dir.path().join("a/b").join(name));
    private::create_dir(first.parent().unwrap()).unwrap();
    fs::write(&first, "text").unwrap();
    let inode = Identity::of(&first).unwrap().inode;
    file::rename(&first, &moved).unwrap();
    file::sync_parent(&moved).unwrap();
    fs::copy(&moved, &copy).unwrap();
    assert_eq!(Identity::of(&moved).unwrap().inode, inode);
    assert_ne!(Identity::of(&copy).unwrap().inode, inode);
    assert!(file::free_space(dir.path()).unwrap() > 0);
}

/// Runs until it is asked to stop.
#[test]
#[ignore = "started by other tests"]
fn subprocess_daemon() {
    let (stop, stopped) = mpsc::channel();
    process::on_stop_request(move || stop.send(()).unwrap()).unwrap();
    eprintln!("listening");
    stopped.recv().unwrap();
}

fn daemon(output: Stdio) -> Child {
    let _alone = STARTING.lock();
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["subprocess_daemon", "--ignored", "--nocapture"]).stdout(output).stderr(Stdio::piped());
    let mut child = process::spawn_background(process::own_group(&mut command)).unwrap();
    let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap() == "listening"));
    child
}

#[test]
fn a_child_keeps_its_log_claimed_until_it_has_stopped_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log");
    fs::write(&path, "earlier\n").unwrap();
    let mut child = daemon(lock::try_claim_log(&path).unwrap().unwrap().into());
    assert!(lock::is_log_claimed(&path).unwrap() && lock::try_claim_log(&path).unwrap().is_none());
    process::request_stop(child.id()).unwrap();
    assert!(child.wait().unwrap().success());
    // The system may close a process's files a moment after it reports the exit.
    let deadline = Instant::now() + Duration::from_secs(60);
    while lock::is_log_claimed(&path).unwrap() {
        assert!(Instant::now() < deadline, "the log stays claimed");
        std::thread::yield_now();
    }
    let log = fs::read_to_string(&path).unwrap();
    assert!(log.starts_with("earlier\n") && log.contains("1 passed"), "{log}");
}

#[test]
fn a_dropped_process_tree_is_killed() {
    let mut child = daemon(Stdio::null());
    drop(process::ProcessTree::adopt(child.id()).unwrap());
    child.stderr.take().unwrap().read_to_end(&mut Vec::new()).unwrap();
    assert!(!child.wait().unwrap().success());
}
