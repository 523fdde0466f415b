//! Institutions join a running cluster, as docs/operate/machines.md describes, and their merchants are
//! paid.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;
use tributary_client::{InstitutionId, SigningKey};
use tributary_testnet::reserve_address;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Identity, Role};

use crate::cluster::{Cluster, SMALL, shown};
use crate::commands::with_accounts;
use crate::holder::Holder;

#[test]
fn institutions_get_keys_and_their_merchants_are_paid_by_name() {
    let cluster = with_accounts(SMALL);
    let (first, bravo) = add_institution_with_a_shop(&cluster, "bravo", 2);
    cluster.says("pay c1 shop 1.00", 0, &["c1 bravo/shop"]);
    let order = "pay c1 shop 1.00 --order 1 --order-time 2026-03-01T09:30:00Z";
    cluster.says(order, 2, &["in full: bravo/shop"]);
    let (_, charlie) = add_institution_with_a_shop(&cluster, "charlie", 3);
    cluster.says("pay c1 shop 1.00", 1, &["several merchants", "bravo/shop", "charlie/shop"]);
    cluster.says("pay c1 charlie/shop 2.00", 0, &["c1 charlie/shop"]);
    bravo.says("merchants --settled", 0, &["shop 1.00 GBP"]);
    charlie.says("merchants", 0, &["shop 2.00 GBP"]);
    cluster.says("merchants freeze 2/shop", 1, &["no right"]);
    cluster.says("accounts open bravo/shop --currency GBP", 1, &["INSTITUTION/MERCHANT"]);

    let second = SigningKey::from_seed([7; 32]).public();
    cluster.says(&format!("institutions add-key charlie {first}"), 1, &["registered already"]);
    cluster.says(&format!("institutions revoke-key bravo {second}"), 1, &["has no key"]);
    cluster.says(&format!("institutions add-key bravo {second}"), 0, &[&first]);
    cluster.run(&["institutions", "revoke-key", "2", &first]);
    let keys = cluster.json(&["institutions", "keys", "bravo"]);
    assert_eq!(keys, json!([{ "institution": "bravo", "key": second }]));
}

/// Returns its public key and its front-end.
pub fn add_institution_with_a_shop<'a>(
    cluster: &'a Cluster,
    name: &str,
    number: u32,
) -> (String, Holder<'a>) {
    let (key, front_end) = add_institution(cluster, name, number);
    front_end.says("merchants open shop --currency GBP", 0, &[]);
    (key, front_end)
}

pub fn add_institution<'a>(cluster: &'a Cluster, name: &str, number: u32) -> (String, Holder<'a>) {
    let folder = cluster.path().join(name);
    fs::create_dir(&folder).expect("created");
    let key = cluster.run(&["institutions", "new-key", shown(&folder.join("seed"))]);
    let (key, listed) = (key.trim(), format!("{name} {number} false 1"));
    cluster.says(&format!("institutions add {name} --key {key}"), 0, &[&listed]);

    let read = |file: &str| fs::read_to_string(cluster.path().join(file)).expect(file);
    let write = |file: &str, text: &str| fs::write(folder.join(file), text).expect(file);
    let authority = CertificateAuthority::load(&read("ca/ca.pem"), &read("ca/ca.key.pem"));
    let authority = authority.expect("the cluster's CA");
    let configure = |file: &str, role, settings: String| {
        // The programs of a stored cluster run with a clock in the past.
        let (from, until) = (UNIX_EPOCH, SystemTime::now() + Duration::from_secs(86_400));
        let identity = Identity { role, name: name.to_owned() };
        let issued = authority.issue_for(&identity, from.into(), until.into()).expect("issued");
        write(&format!("{file}.pem"), &issued.certificate_pem);
        write(&format!("{file}.key"), &issued.key_pem);
        let text = format!(
            "{settings}\ninstitution = {number}\ngenesis = '../genesis.json'\n\
             [tls]\nca = '../ca/ca.pem'\ncertificate = '{file}.pem'\nkey = '{file}.key'\n"
        );
        write(&format!("{file}.toml"), &text);
    };
    let quic = reserve_address().expect("a port");
    let http = reserve_address().expect("a port");
    let entry =
        format!("name = '{name}'\ninstitution = {number}\naddress = '{quic}'\nhttp = '{http}'");
    write("topology.toml", &format!("{}\n[[router]]\n{entry}\n", read("topology.toml")));
    let id = InstitutionId::new(number);
    let settings = format!("name = '{name}'\nsigning_key = 'seed'\ntopology = 'topology.toml'");
    configure("router", Role::Router(id), settings);
    configure("client", Role::Institution(id), format!("routers = ['{quic}']"));

    (key.to_owned(), Holder::new(cluster, folder).with_router())
}
