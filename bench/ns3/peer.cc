// The ns-3 side of `npm run bench:ns3`: a client, three routers and a server on links of 1 Gbit/s and 200 us.
// Usage: peer bulk MIB [PCAP_PREFIX] | peer short CONNECTIONS [PCAP_PREFIX]
// It prints the MiB that the server received, or the number of responses that the client received.
#include <iostream>
#include <string>

#include "ns3/boolean.h"
#include "ns3/bulk-send-helper.h"
#include "ns3/config.h"
#include "ns3/double.h"
#include "ns3/global-value.h"
#include "ns3/internet-stack-helper.h"
#include "ns3/ipv4-address-helper.h"
#include "ns3/ipv4-global-routing-helper.h"
#include "ns3/packet-sink-helper.h"
#include "ns3/packet-sink.h"
#include "ns3/point-to-point-helper.h"
#include "ns3/simulator.h"
#include "ns3/string.h"
#include "ns3/tcp-socket-factory.h"
#include "ns3/traffic-control-helper.h"
#include "ns3/uinteger.h"

using namespace ns3;

constexpr int LINKS = 4;
constexpr int SEGMENT_BYTES = 1448;
// Enough to fill the path, and too little to overflow a queue.
constexpr int BUFFER_BYTES = 1 << 18;
// The sizes and the rate of the HTTP messages on meshwire's side.
constexpr int REQUEST_BYTES = 94;
constexpr int RESPONSE_BYTES = 144;
constexpr int REQUEST_INTERVAL_MS = 10;

static long responses = 0;

static bool Receives(Ptr<Socket> socket, uint32_t bytes) {
  Ptr<Packet> packet = socket->Recv();
  return packet && packet->GetSize() == bytes;
}

static void Respond(Ptr<Socket> socket) {
  if (!Receives(socket, REQUEST_BYTES)) return;
  socket->Send(Create<Packet>(RESPONSE_BYTES));
  socket->Close();
}

static void Accept(Ptr<Socket> socket, const Address&) { socket->SetRecvCallback(MakeCallback(&Respond)); }

static void Request(Ptr<Socket> socket) { socket->Send(Create<Packet>(REQUEST_BYTES)); }

static void CountResponse(Ptr<Socket> socket) { responses += Receives(socket, RESPONSE_BYTES); }

static void Close(Ptr<Socket> socket) { socket->Close(); }

static void Connect(Ptr<Node> client, Address to, long left) {
  auto socket = Socket::CreateSocket(client, TcpSocketFactory::GetTypeId());
  auto ignore = MakeNullCallback<void, Ptr<Socket>>();
  socket->SetConnectCallback(MakeCallback(&Request), ignore);
  socket->SetCloseCallbacks(MakeCallback(&Close), ignore);
  socket->SetRecvCallback(MakeCallback(&CountResponse));
  socket->Connect(to);
  if (left > 1) Simulator::Schedule(MilliSeconds(REQUEST_INTERVAL_MS), &Connect, client, to, left - 1);
}

static long RunShort(Ptr<Node> client, Ptr<Node> server, Address to, long connections) {
  auto listener = Socket::CreateSocket(server, TcpSocketFactory::GetTypeId());
  listener->Bind(to);
  listener->Listen();
  listener->SetAcceptCallback(MakeNullCallback<bool, Ptr<Socket>, const Address&>(), MakeCallback(&Accept));
  Simulator::Schedule(MilliSeconds(1), &Connect, client, to, connections);
  Simulator::Run();
  return responses;
}

static long RunBulk(Ptr<Node> client, Ptr<Node> server, Address to, long mib) {
  BulkSendHelper sender("ns3::TcpSocketFactory", to);
  sender.SetAttribute("MaxBytes", UintegerValue(mib << 20));
  sender.SetAttribute("SendSize", UintegerValue(8 * SEGMENT_BYTES));
  sender.Install(client);
  auto sink = DynamicCast<PacketSink>(PacketSinkHelper("ns3::TcpSocketFactory", to).Install(server).Get(0));
  Simulator::Run();
  return sink->GetTotalRx() >> 20;
}

// It leaves out IPv6 and qdiscs, which would cost ns-3 time. A null prefix disables the captures.
static NodeContainer BuildNetwork(const char* pcapPrefix) {
  NodeContainer nodes(LINKS + 1);
  InternetStackHelper stack;
  stack.SetIpv6StackInstall(false);
  stack.Install(nodes);
  PointToPointHelper link;
  link.SetDeviceAttribute("DataRate", StringValue("1Gbps"));
  link.SetChannelAttribute("Delay", StringValue("200us"));
  link.SetQueue("ns3::DropTailQueue", "MaxSize", StringValue("1000p"));
  Ipv4AddressHelper addresses("10.0.1.0", "255.255.255.0");
  for (int i = 0; i < LINKS; i++) {
    auto devices = link.Install(nodes.Get(i), nodes.Get(i + 1));
    addresses.Assign(devices);
    addresses.NewNetwork();
    TrafficControlHelper().Uninstall(devices);
  }
  Ipv4GlobalRoutingHelper::PopulateRoutingTables();
  if (pcapPrefix) link.EnablePcapAll(pcapPrefix);
  return nodes;
}

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  const char* pcapPrefix = argv[3];
  // Only captures need valid checksums.
  GlobalValue::Bind("ChecksumEnabled", BooleanValue(pcapPrefix != nullptr));
  Config::SetDefault("ns3::TcpSocket::SegmentSize", UintegerValue(SEGMENT_BYTES));
  Config::SetDefault("ns3::TcpSocket::SndBufSize", UintegerValue(BUFFER_BYTES));
  Config::SetDefault("ns3::TcpSocket::RcvBufSize", UintegerValue(BUFFER_BYTES));
  // ns-3 searches a list of all sockets for each segment, so a long TIME-WAIT would slow it down.
  Config::SetDefault("ns3::TcpSocketBase::MaxSegLifetime", DoubleValue(0.05));
  NodeContainer nodes = BuildNetwork(pcapPrefix);
  auto run = std::string(argv[1]) == "bulk" ? RunBulk : RunShort;
  std::cout << run(nodes.Get(0), nodes.Get(LINKS), InetSocketAddress("10.0.4.2", 80), std::stol(argv[2])) << "\n";
  Simulator::Destroy();
}
