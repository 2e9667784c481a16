// The exactly-once loop of franz-go, the fastest Go client:
//
//	[HEADER=1] franz_loop BOOTSTRAP INPUT OUTPUT COUNT BATCH
//
// The offsets go with the transaction, which has BATCH records, or with 0 those of one poll.
// HEADER=1 gives each record a header with our name and length.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	brokers, in, out := os.Args[1], os.Args[2], os.Args[3]
	count, _ := strconv.Atoi(os.Args[4])
	batch, _ := strconv.Atoi(os.Args[5])
	ctx := context.Background()
	common := []kgo.Opt{
		kgo.SeedBrokers(brokers), kgo.ConsumeTopics(in), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(1 << 20), kgo.FetchMaxWait(100e6),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.Lz4Compression()),
		kgo.ProducerBatchMaxBytes(900_000), kgo.MaxBufferedRecords(200_000), kgo.ProducerLinger(0),
	}
	header := os.Getenv("HEADER") != ""
	copied := func(r *kgo.Record) *kgo.Record {
		if header {
			text := append(make([]byte, 0, 64), "1/cbf43926/0123456789ab/00ff00ff/10/bench-in/"...)
			text = append(strconv.AppendInt(text, int64(r.Partition), 10), '/')
			text = append(strconv.AppendInt(text, r.Offset, 10), "/0"...)
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: "oncesink", Value: text})
		}
		return &kgo.Record{Topic: out, Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: r.Headers,
			Timestamp: r.Timestamp}
	}
	session, err := kgo.NewGroupTransactSession(append(common, kgo.ConsumerGroup("go-"+out),
		kgo.TransactionalID("go-"+out), kgo.RequireStableFetchOffsets())...)
	check(err)
	for total := 0; total < count; {
		check(session.Begin())
		first := kgo.AbortingFirstErrPromise(session.Client())
		n := 0
		for n < max(batch, 1) && total+n < count {
			session.PollRecords(ctx, batch-n).EachRecord(func(r *kgo.Record) {
				session.Produce(ctx, copied(r), first.Promise())
				n++
			})
		}
		committed, err := session.End(ctx, first.Err() == nil)
		check(err)
		if committed {
			total += n
		}
	}
	session.Close()
}
