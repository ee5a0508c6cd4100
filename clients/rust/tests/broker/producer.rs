// SPDX-License-Identifier: Apache-2.0
use crate::*;

fn producer(batching: ProducerOptions) -> Producer {
    Producer::connect_with(&address(), ClientOptions::default(), batching).unwrap()
}

/// Sends nothing until it is flushed, or its memory is full.
fn lingering() -> ProducerOptions {
    ProducerOptions { linger: Duration::MAX, ..Default::default() }
}

#[test]
fn keys_go_where_the_broker_puts_them_also_after_the_topic_has_grown() {
    let producer = producer(ProducerOptions::default());
    for hash in ["fnv1a", "murmur2", "crc32"] {
        create(hash, 7, &format!(r#""partitioner":"{hash}""#));
        for key in ["", "a", "user-1", "order-4711", "café"] {
            let record = Record::new("v").key(key);
            let expected = client().produce(hash, &[record]).unwrap()[0].partition;
            assert_eq!(block_on(producer.send(hash, record)).unwrap().partition, expected);
        }
    }
    http("PUT /topics/fnv1a/partitions", r#"{"partitions":12}"#);
    let topic = client().describe("fnv1a").unwrap();
    let key =
        (0..).map(|number| format!("{number}")).find(|key| topic.partition_of(key) == 11).unwrap();
    until(|| block_on(producer.send("fnv1a", Record::new("v").key(&key))).unwrap().partition == 11);
}

#[test]
fn a_refused_record_fails_alone_and_the_others_keep_their_order() {
    create("picky", 1, "");
    let producer = producer(lingering());
    let deliveries = Vec::from_iter((0..20).map(|at| {
        let headers = [Header { name: if at == 7 { b"\xff" } else { b"h" }, value: None }];
        block_on(producer.enqueue("picky", Record::new("v").headers(&headers))).unwrap()
    }));
    assert_eq!(block_on(producer.flush()).unwrap_err().kind(), ErrorKind::Invalid);
    let offsets =
        deliveries.into_iter().map(|each| block_on(each).ok().map(|written| written.offset));
    assert!(offsets.eq((0..7).map(Some).chain([None]).chain((7..19).map(Some))));
    block_on(producer.flush()).unwrap();
    let missing = block_on(producer.send("missing", Record::new("v")));
    assert_eq!(missing.unwrap_err().kind(), ErrorKind::NotFound);
}

#[test]
fn memory_is_bounded_and_closing_or_dropping_flushes() {
    create("bounded", 1, "");
    let end = || client().describe("bounded").unwrap().partitions[0].end;
    let small = producer(ProducerOptions { buffer_bytes: 10_000, ..lingering() });
    for count in 1..=100 {
        block_on(small.enqueue("bounded", Record::new(&[0; 1000]))).unwrap();
        assert!(count - end() <= 10);
    }
    assert!(end() < 100);
    let clone = small.clone();
    block_on(small.close()).unwrap();
    assert_eq!(end(), 100);
    assert_eq!(
        block_on(clone.send("bounded", Record::null())).unwrap_err().kind(),
        ErrorKind::Closed
    );
    block_on(producer(lingering()).enqueue("bounded", Record::null())).unwrap();
    assert_eq!(end(), 101);
}

#[test]
fn records_with_and_without_idempotency_keys_keep_their_order_in_one_partition() {
    create("mixed", 1, "");
    let options = ProducerOptions { linger: PATIENCE, ..Default::default() };
    let (producer, keys) = (producer(options), ["a", "b", "c"]);
    let records =
        keys.iter().flat_map(|key| [Record::new("v").idempotency_key(key), Record::new("v")]);
    let sent =
        Vec::from_iter(records.map(|record| block_on(producer.enqueue("mixed", record)).unwrap()));
    block_on(producer.flush()).unwrap();
    let offsets = sent.into_iter().map(|delivery| block_on(delivery).unwrap().offset);
    assert_eq!(Vec::from_iter(offsets), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn records_have_a_time_a_null_value_a_delay_and_an_idempotency_key() {
    create("rich", 1, "");
    let options = ClientOptions { name: Some("shop".into()), gzip: true, ..Default::default() };
    let named = Producer::connect(&address(), options).unwrap();
    let once = Record::new("paid").idempotency_key("order-1");
    let headers = [Header::new("trace", "4711")];
    let delayed = Record::new("").delay(PATIENCE).headers(&headers);
    for record in [Record::null().key("k").timestamp_ms(5), delayed, once] {
        assert!(!block_on(named.send("rich", record)).unwrap().duplicate);
    }
    let other = producer(ProducerOptions::default());
    let repeat = block_on(other.send("rich", once)).unwrap();
    assert_eq!(repeat, Written { partition: 0, offset: 2, duplicate: true });
    assert!(block_on(other.send("rich", Record { value: b"other", ..once })).is_err());
    assert!(http("GET /admin/clients", "").contains(r#""shop""#));

    let mut consumer =
        Consumer::join(&address(), ClientOptions::default(), "rich", &["rich"]).unwrap();
    let (_, batch) = consumer.poll(PATIENCE).unwrap().unwrap();
    let [null, delayed, _] = Vec::from_iter(&batch)[..] else { panic!("{batch:?}") };
    assert_eq!((null.is_null, null.timestamp_ms, delayed.is_null), (true, 5, false));
    let [trace, due] = Vec::from_iter(delayed.headers())[..] else { panic!("{delayed:?}") };
    let due_ms: i64 = str::from_utf8(due.value.unwrap()).unwrap().parse().unwrap();
    assert!(trace == headers[0] && due_ms > delayed.timestamp_ms + 30_000);
}

#[test]
fn sends_that_wait_for_a_new_topic_are_not_overtaken() {
    create("fresh", 1, "");
    let producer = producer(ProducerOptions::default());
    let mut sends = Vec::new();
    // The sends begin in order, and the first one is polled again only after a later one could pass.
    for _ in 0..20 {
        let mut send = Box::pin(producer.send("fresh", Record::new("v")));
        assert!(now_or_never(&mut send).is_none());
        sends.push(send);
        client().describe("fresh").unwrap();
    }
    assert!(sends.into_iter().map(|send| block_on(send).unwrap().offset).eq(0..20));
}

#[test]
fn records_that_threads_add_in_turn_keep_their_order_and_their_forms() {
    create("threads", 1, "");
    let options = ProducerOptions { linger: Duration::from_secs(3600), ..Default::default() };
    let producer = Producer::connect_with(&address(), ClientOptions::default(), options).unwrap();
    let (deliveries, headers) = (std::sync::Mutex::new(Vec::new()), [Header::new("h", "1")]);
    let turn = std::sync::Condvar::new();
    let add_in_turn = |thread: usize| {
        for number in (thread..600).step_by(3) {
            let is_early = |all: &mut Vec<_>| all.len() < number;
            let mut deliveries = turn.wait_while(deliveries.lock().unwrap(), is_early).unwrap();
            let value = number.to_string();
            let plain = Record::new(&value);
            let forms = [plain, plain.key("k"), plain.headers(&headers), plain.timestamp_ms(5)];
            let record = forms[number % 4];
            deliveries.push(block_on(producer.enqueue("threads", record)).unwrap());
            turn.notify_all();
        }
    };
    std::thread::scope(|scope| {
        (0..3).for_each(|thread| drop(scope.spawn(move || add_in_turn(thread))))
    });
    block_on(producer.flush()).unwrap();
    let offsets =
        deliveries.into_inner().unwrap().into_iter().map(|each| block_on(each).unwrap().offset);
    assert!(offsets.eq(0..600));
    let batch = client().fetch(Fetch::new("threads", 0, 0)).unwrap();
    assert_eq!(batch.len(), 600);
    for (number, message) in batch.iter().enumerate() {
        assert_eq!(message.value, number.to_string().as_bytes());
        let form =
            [message.key.is_some(), message.headers().count() == 1, message.timestamp_ms == 5];
        assert_eq!(form, [1, 2, 3].map(|form| number % 4 == form));
    }
}
