//! Pounds from alpha reach yen at charlie through euros, and come back after a recall. At each step a router, a dealer
//! and the leader of a chain are killed.

use std::process::Stdio;

use nix::sys::signal::Signal;
use serde_json::Value;
use tokio::runtime::Runtime;
use tributary_client::{Client, ClientConfig};

use super::{Bank, WAIT, field, rates_of_today};
use crate::background::Background;
use crate::cluster::{Cluster, eventually, text, wait_until};

const ISSUED: [&str; 3] = ["450000", "800000", "400000"];
const CURRENCIES: [&str; 3] = ["GBP", "EUR", "JPY"];

struct Dealer<'a> {
    bank: &'a Bank<'a>,
    process: Background,
}

/// Ann and Kenji are on different chains.
struct Parties {
    kenji: String,
    payers_chain: u64,
    payees_chain: u64,
    hf_chain: u64,
}

impl<'a> Dealer<'a> {
    /// A dealer ends at its start if its router is down, and a service manager then starts it again.
    fn start(bank: &'a Bank<'a>) -> Self {
        let process = eventually("the dealer quotes", WAIT, || {
            Some(bank.dealer("")).filter(|it| it.next_with("quoting as").is_some())
        });
        Self { bank, process }
    }

    /// Kills this dealer, a router and a chain's leader, and runs `step` at once while they come back.
    fn outage<T: Send>(&mut self, router: &str, chain: u64, step: impl FnOnce() -> T + Send) -> T {
        let cluster = self.bank.cluster;
        // The leader comes first, because finding it needs a router.
        cluster.kill_leader(chain);
        self.process.stop(Signal::SIGKILL);
        cluster.signal(&format!("{router}-router"), Signal::SIGKILL);
        let result = std::thread::scope(|scope| {
            let step = scope.spawn(step);
            *self = Self::start(self.bank);
            step.join().unwrap()
        });
        cluster.wait_ready();
        result
    }
}

#[test]
fn a_remittance_and_its_return_happen_once_whatever_is_killed() {
    let cluster =
        Cluster::up(&["--chains", "2", "--relays", "1", "--institutions", "alpha,bravo,charlie"]);
    let [alpha, bravo, charlie] =
        ["alpha", "bravo", "charlie"].map(|it| Bank::member(&cluster, it));
    let Parties { kenji, payers_chain, payees_chain, hf_chain } = set_up(&alpha, &bravo, &charlie);
    let (mut first, mut second) = (Dealer::start(&bravo), Dealer::start(&charlie));
    let serve = "api serve --listen 127.0.0.1:0 --payee-checks --approve-payments";
    let gateway = Background::start(charlie.command(serve));
    gateway.logs("listening at");
    let balances = || [alpha.balance("ann"), charlie.balance(&kenji)];

    let check = format!("messages check-payee {kenji}*charlie Kenji_Sato");
    let checked = second.outage("charlie", payees_chain, || alpha.insist(&check));
    assert_eq!(checked["currency"], "JPY");
    // It comes back, and leaves the floats on the payer's chain. Later the relay that brings them is stopped.
    a_frozen_payee_gets_nothing(&alpha, &charlie, (&kenji, &field(&checked, "account")));
    assert_eq!(balances(), [50_000, 0]);

    let ask = format!("quote ann {kenji}*charlie --name Kenji_Sato --send 100.00");
    let _desk = quotes_need_an_approval(&alpha, &charlie, &ask);
    let quoted = first.outage("bravo", hf_chain, || alpha.insist(&ask));
    assert_eq!([&quoted["received"], &quoted["legs"][1]["amount"]], ["19840", "12450"]);

    let pay = format!("pay --quote {} --key gift --require-final", field(&quoted, "quote"));
    let relay = &cluster.processes("").into_iter().find(|it| it.contains("relay")).unwrap();
    second.outage("alpha", payers_chain, || alpha.insist(&format!("{pay} --dry-run")));
    cluster.signal(relay, Signal::SIGSTOP);
    let paying = alpha.command(&pay).stdout(Stdio::null()).spawn();
    wait_until("the exchange is in transit", WAIT, || balances() == [40_000, 0]);
    let paid = first.outage("alpha", payers_chain, || {
        cluster.signal(relay, Signal::SIGCONT);
        alpha.insist(&pay)
    });
    let interrupted = paying.unwrap().wait().unwrap().code();
    assert!(matches!(interrupted, Some(0 | 3)), "it is paid or unknown, and not {interrupted:?}");
    let id = field(&paid, "id");
    let again = field(&alpha.insist(&ask), "quote");
    alpha.says(&format!("pay --quote {again} --key gift"), 1, &["key_reused", &id]);
    assert_eq!(balances(), [40_000, 19_840]);
    assert_eq!(alpha.issued(CURRENCIES), ISSUED);

    assert_eq!(
        alpha.insist(&format!("messages send charlie recalls --text {id}"))["reply"]["text"],
        "agreed"
    );
    let back = format!("refund {id} --returned-by {kenji} --key recall --require-final");
    let returned = second.outage("charlie", payees_chain, || charlie.insist(&back));
    only_one_return_is_paid(&alpha, &charlie, (&id, &kenji), &returned);
    assert_eq!(balances(), [49_840, 0]);
    assert_eq!(alpha.issued(CURRENCIES), ISSUED);
}

fn set_up(alpha: &Bank, bravo: &Bank, charlie: &Bank) -> Parties {
    alpha.run("assets add JPY");
    bravo.open_desks(&["GBP", "EUR"], 200_000);
    charlie.open_desks(&["EUR", "JPY"], 200_000);
    bravo.says("dealer register fx-GBP fx-EUR", 1, &["must first run `tributary dealers allow`"]);
    bravo.says("dealer allow", 1, &[]);
    alpha.run("dealer allow");
    bravo.says("dealer register fx-GBP charlie/fx-JPY", 1, &["belongs to another institution"]);
    for (bank, desks) in [(bravo, "fx-GBP fx-EUR"), (charlie, "fx-EUR fx-JPY")] {
        bank.run(&format!("dealer register {desks}"));
        bank.write_rates(&rates_of_today("0.80"));
    }
    let ann = alpha.open_customer("ann", "GBP", 50_000).parse().unwrap();
    let (runtime, config) = (Runtime::new().unwrap(), charlie.directory.join("client.toml"));
    let client = runtime.block_on(Client::connect(ClientConfig::load(&config).unwrap())).unwrap();
    let yen = runtime.block_on(client.find_asset("JPY".parse().unwrap())).unwrap().unwrap().id;
    let chain_of = |name: &str| client.chain_of(client.place_user(&name.parse().unwrap(), yen));
    let mut names = (1..100).map(|number| format!("kenji{number}"));
    let kenji = names.find(|it| chain_of(it) != client.chain_of(ann)).unwrap();
    charlie.open_customer(&kenji, "JPY", 0);
    charlie.run(&format!("accounts update {kenji} --display-name Kenji_Sato"));
    let [payers_chain, payees_chain, hf_chain] =
        [client.chain_of(ann), chain_of(&kenji), client.genesis().hf_chain()]
            .map(|it| it.get().into());
    Parties { kenji, payers_chain, payees_chain, hf_chain }
}

fn a_frozen_payee_gets_nothing(alpha: &Bank, charlie: &Bank, (name, id): (&str, &str)) {
    alpha.says(&format!("quote ann {id} --send 1.00"), 2, &["--currency"]);
    let quote =
        field(&alpha.insist(&format!("quote ann {id} --currency JPY --send 1.00")), "quote");
    charlie.run(&format!("accounts freeze {name}"));
    alpha.says(&format!("pay --quote {quote} --require-final"), 1, &["credit_account_frozen"]);
    charlie.run(&format!("accounts reopen {name}"));
}

/// Returns charlie's desk, which approves payments and agrees to recalls.
fn quotes_need_an_approval(alpha: &Bank, charlie: &Bank, ask: &str) -> Background {
    wait_until("the quote is withheld", WAIT, || {
        let output = alpha.output(ask);
        assert!(output.stdout.is_empty() && !output.status.success());
        text(&output.stderr).contains("must approve the payment")
    });
    let listen = "messages listen payment.approve recalls --reply agreed";
    let desk = Background::start(charlie.command(listen));
    desk.logs("Listening.");
    desk
}

fn only_one_return_is_paid(alpha: &Bank, charlie: &Bank, (id, kenji): (&str, &str), first: &Value) {
    assert_eq!([&first["exchange"]["sent"], &first["exchange"]["received"]], ["19840", "9840"]);
    let back = format!("refund {id} --returned-by {kenji}");
    charlie.says(&format!("{back} --key recall"), 0, &[&field(first, "id"), "was not paid again"]);
    charlie.says(&format!("{back} 200 --key more"), 1, &["refund_exceeds_payment"]);
    charlie.says(&format!("refund {id}"), 2, &["--returned-by"]);
    alpha.says(&format!("refund {id}"), 1, &["only by its payee's institution"]);
    charlie.says(&format!("payments show {id}"), 0, &["19,840 JPY of it is refunded"]);
}
