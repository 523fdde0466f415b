//! Which certificates of PostgreSQL a command accepts.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::process::Command;

use tributary_testing::needs;
use tributary_testnet::Postgres;

use crate::cluster::{Cluster, shown, text};

/// The server's certificate is for 127.0.0.1. Its CA `public` is also the system's, and `own` is not.
const CERTIFICATES: &str = "set -e
    new='openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256'
    for ca in own public; do $new -subj /CN=$ca -keyout $ca.key -out $ca.pem; done
    for name in server tributary; do
        $new -subj /CN=$name -keyout $name.key -out $name.crt -CA public.pem -CAkey public.key \
            -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
    done";

/// Each row has parameters of the URL, variables, and a part of the output. `@` is the files' folder.
const CASES: [(&str, &str, &str); 13] = [
    ("sslmode=verify-full", "", " up "),
    ("sslmode=verify-full&sslrootcert=@/public.pem", "", " up "),
    ("sslmode=verify-full&sslrootcert=@/own.pem", "", "UnknownIssuer"),
    ("sslmode=verify-ca&sslrootcert=@/own.pem", "", "UnknownIssuer"),
    ("", "PGSSLMODE=VERIFY-CA PGSSLROOTCERT=@/own.pem", "UnknownIssuer"),
    ("sslmode=verify-full&sslrootcert=@/public.pem&host=localhost", "", "not valid for name"),
    ("sslmode=verify-ca&sslrootcert=@/public.pem&host=localhost", "", " up "),
    ("sslmode=verify-full&sslrootcert=@/own.key", "", "PEM format"),
    ("sslmode=verify-ca", "", "needs sslrootcert"),
    ("", "PGSSLMODE=verify-ca", "needs sslrootcert"),
    ("", "PGSSLMODE=verify_full", "PGSSLMODE must be"),
    ("sslmode=require", "PGSSLROOTCERT=@/own.pem", "PGSSLROOTCERT needs"),
    ("sslmode=disable", "PGSSLROOTCERT=@/own.pem", " up "),
];

/// Afterwards, the cluster's directory uses a named CA.
pub fn only_the_named_ca_counts(cluster: &Cluster, postgres: &Postgres) {
    if !needs::has_program("openssl") {
        return;
    }
    let data = postgres.folder().join("data");
    let made = Command::new("sh").args(["-c", CERTIFICATES]).current_dir(&data).output().unwrap();
    assert!(made.status.success(), "{}", text(&made.stderr));
    chown(data.join("server.key"), Some(data.metadata().unwrap().uid()), None).unwrap();
    let restart_with = |file: &str, content: &str| {
        postgres.kill();
        fs::write(data.join(file), content).unwrap();
        postgres.start();
    };
    let check = |(parameters, variables, expected): (&str, &str, &str)| {
        let [parameters, variables] =
            [parameters, variables].map(|it| it.replace('@', shown(&data)));
        let file = format!("url = '{}?{parameters}'", postgres.url());
        fs::write(cluster.path().join("database.toml"), file).unwrap();
        let mut status = cluster.command(&["database", "status"]);
        status.envs(variables.split(' ').filter_map(|it| it.split_once('=')));
        let output = status.env("SSL_CERT_FILE", data.join("public.pem")).output().unwrap();
        let said = text(&output.stdout) + &text(&output.stderr);
        let is_right = said.contains(expected) && output.status.success() == (expected == " up ");
        assert!(is_right, "{parameters} {variables}: {said}");
    };
    restart_with("postgresql.auto.conf", "ssl = on\nssl_ca_file = 'public.pem'\n");
    CASES.into_iter().for_each(&check);

    restart_with("pg_hba.conf", "local all all scram-sha-256\nhostssl all all all cert\n");
    let named = "sslmode=verify-full&sslrootcert=@/public.pem";
    check((named, "", "requires a valid client certificate"));
    check((&format!("{named}&sslcert=@/tributary.crt&sslkey=@/tributary.key"), "", " up "));
    restart_with("pg_hba.conf", "local all all scram-sha-256\nhostssl all all all scram-sha-256\n");
}
