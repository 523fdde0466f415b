//! Connections, migrations, leases and files.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::time::Duration;

use futures_util::future::join_all;
use sqlx::Connection as _;
use sqlx::migrate::Migrate as _;
use tributary_database::{Database, Location, Owner};
use tributary_types::{Hash, InstitutionId};

const HOUR: Duration = Duration::from_secs(3_600);

#[test]
fn handles_that_start_together_agree_on_leases_and_the_owner() {
    crate::on_both(async |db: Database| {
        let of = |id, cluster| {
            db.owned_by(
                Owner::Institution(InstitutionId::new(id)),
                &Hash::from_bytes([cluster; 32]),
            )
        };
        let take =
            async |holder| of(1, 1).lease("work", holder, HOUR).await.unwrap().then_some(holder);
        let holders: Vec<_> =
            join_all(["a", "b", "c"].map(&take)).await.into_iter().flatten().collect();
        assert_eq!(holders.len(), 1);
        db.end_lease("work", "d").await.unwrap();
        assert_eq!(take("d").await, None);
        assert!(db.lease("work", holders[0], Duration::ZERO).await.unwrap());
        assert_eq!(take("d").await, Some("d"));
        db.end_lease("work", "d").await.unwrap();
        assert_eq!(take("e").await, Some("e"));
        for other in [of(2, 1), of(1, 2)] {
            let error = other.now().await.unwrap_err().to_string();
            assert!(error.contains("belongs to institution 1 "), "{error}");
        }
    });
}

#[tokio::test]
async fn a_handle_outlives_a_crash_and_a_newer_migration() {
    let Some(postgres) = crate::postgres() else { return };
    let directory = tempfile::tempdir().unwrap();
    let db = Database::at(Location::new(directory.path(), Some(&postgres.url())).unwrap());
    assert!(db.lease("work", "a", HOUR).await.unwrap());
    postgres.query("INSERT INTO _sqlx_migrations VALUES (999, 'newer', now(), true, '', 0)");
    postgres.kill();
    assert!(db.check().await.is_err() && db.is_down());
    postgres.start();
    let is_back = async {
        while db.check().await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), is_back).await.unwrap();
    assert!(!db.lease("work", "b", HOUR).await.unwrap());
    let error = db.back_up(&directory.path().join("backup")).await.unwrap_err();
    assert!(error.to_string().contains("newer version"), "{error}");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
}

#[tokio::test]
async fn a_client_that_keeps_the_migration_lock_delays_only_a_migration() {
    let Some(postgres) = crate::postgres() else { return };
    let directory = tempfile::tempdir().unwrap();
    let new = || Database::at(Location::new(directory.path(), Some(&postgres.url())).unwrap());
    let mut vanished = sqlx::PgConnection::connect(&postgres.url()).await.unwrap();
    vanished.lock().await.unwrap();
    let db = new();
    let gives_reason = async {
        while !db.check().await.unwrap_err().to_string().contains("another session holds a lock") {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(50), gives_reason).await.unwrap();
    vanished.unlock().await.unwrap();
    new().check().await.unwrap();
    vanished.lock().await.unwrap();
    new().check().await.unwrap();
}

#[tokio::test]
async fn sqlite_is_private_and_keeps_no_deleted_text() {
    let directory = tempfile::TempDir::with_prefix("a b?%41#").unwrap();
    let user = || directory.path().metadata().unwrap().uid();
    if user() == 0 {
        chown(&directory, Some(4_711), None).unwrap();
    }
    let db = Database::of_directory(directory.path()).unwrap();
    assert!(db.is_absent());
    let files = || fs::read_dir(db.folder()).unwrap().map(|it| it.unwrap().path());
    let has_text = || files().any(|it| fs::read(it).unwrap().windows(6).any(|it| it == b"Zarina"));
    db.lease("work", "Zarina", HOUR).await.unwrap();
    db.end_lease("work", "Zarina").await.unwrap();
    assert!(has_text() && !db.is_absent());
    db.scrub().await.unwrap();
    assert!(!has_text());
    for path in files().chain([db.folder().to_owned()]) {
        let file = path.metadata().unwrap();
        assert_eq!((file.uid(), file.mode() & 0o077), (user(), 0), "{path:?}");
    }
}

#[tokio::test]
async fn no_handle_writes_to_sqlite_during_or_after_a_move() {
    let directory = tempfile::tempdir().unwrap();
    let [mover, late] = [(); 2].map(|()| Database::of_directory(directory.path()).unwrap());
    assert!(mover.lock_for_move().unwrap());
    assert!(late.check().await.unwrap_err().to_string().contains("being moved"));
    Location::new(directory.path(), Some("postgres://db.invalid/x")).unwrap().save().unwrap();
    mover.delete_sqlite().unwrap();
    assert!(late.check().await.unwrap_err().to_string().contains("moved"));
    assert!(late.is_absent());
}

#[tokio::test]
async fn a_handle_fails_while_commands_reach_another_database() {
    let directory = tempfile::tempdir().unwrap();
    let db = Database::of_directory(directory.path()).unwrap();
    for url in [None, Some("postgres://db.invalid/x"), None] {
        Location::new(directory.path(), url).unwrap().save().unwrap();
        db.refuse_if_replaced().unwrap();
        assert_eq!(db.check().await.is_ok(), url.is_none());
    }
    fs::remove_dir_all(db.folder()).unwrap();
    Database::of_directory(directory.path()).unwrap().check().await.unwrap();
    db.refuse_if_replaced().unwrap();
    assert!(db.check().await.unwrap_err().to_string().contains("replaced") && db.is_down());
}

#[test]
fn no_password_is_shown() {
    let directory = tempfile::tempdir().unwrap();
    for (url, said) in [
        ("'postgres://u:secret@db.invalid:1/x?password=secret'", "PostgreSQL at db.invalid:1/x"),
        ("'postgres://u:1/secret@db.invalid/x'", "must have the form"),
        ("'postgres://u:secret#@db.invalid/x'", "must have the form"),
        ("'postgres://u:secret@a.invalid:1,b.invalid:1/x'", "follows the primary"),
        ("'mysql://u:secret@db.invalid/x'", "must have the form"),
        ("'postgres://db.invalid/x?pasword=secret'", "only have the parameters"),
        ("postgres://u:secret@db.invalid/x", "database.toml"),
    ] {
        fs::write(directory.path().join("database.toml"), format!("url = {url}")).unwrap();
        let shown = format!("{:?}", Database::of_directory(directory.path()));
        assert!(shown.contains(said) && !shown.contains("secret"), "{shown}");
    }
}

#[tokio::test]
async fn a_damaged_file_is_kept_and_its_cure_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("database/tributary.sqlite");
    fs::create_dir(directory.path().join("database")).unwrap();
    fs::write(&file, [0xff; 4_096]).unwrap();
    let database = Database::at(Location::of_directory(directory.path()).unwrap());
    let error = database.now().await.unwrap_err().to_string();
    assert!(error.contains("#restore-the-database"), "{error}");
    assert_eq!(fs::read(file).unwrap(), [0xff; 4_096]);
}
